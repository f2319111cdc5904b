# Former names of the playbooks' tasks, by their current names. --start-at-task still accepts them.
Check that the cluster can be upgraded:
  - Look for what would stop the upgrade
Choose the version:
  - The target is a version
  - Check the target version
Show the findings:
  - Show what was found
Back up the hosts:
  - Save each host's state
Set the backup directory:
  - Name the folder of this backup
Back up the host:
  - Save the state of the host
Save configuration, certificates, package sources and versions:
  - Save configuration, certificates, sources and versions of packages
Fetch the saved state:
  - Copy the state to this machine
Back up the cluster:
  - Save the cluster
Back up etcd and all resources:
  - Save etcd and all resources
Delete the oldest backups:
  - Find the backups on this machine
Delete kubeadm's old backups:
  - Find kubeadm's backups
Show where the backup is:
  - Say where the backup is
Restore the node's scheduling state:
  - Put the node back to what it was
Wait until this control plane node can be taken down:
  - Wait until this control plane can be taken down
  - Wait until etcd and every apiserver stand the loss of this control plane
Upgrade the control plane components:
  - Plan
  - Plan the upgrade
  - Upgrade the components
Restore the package versions:
  - Read the lists of packages
  - Install the saved versions
  - Put the packages back
Check that a pod can start:
  - A pod can be started
  - Read what worked before the upgrade
Start a test pod:
  - Start a pod and wait until it is Ready
Delete the test pod:
  - Remove the pod
Ask for confirmation:
  - Ask
  - Check the confirmation
  - The operator says yes
Roll back the packages:
  - Roll the packages back
Restore the package sources:
  - Put the sources of packages back
  - Check the packages
Restore the kubelet configuration:
  - Put the kubelet's configuration back
Record the failure:
  - Note that it failed
  - Record the failed check
  - Note what is wrong
  - Record the success
Show why the cluster is rolled back:
  - Say why the cluster goes back
Report the outcome:
  - Say how it ended
  - Continue with the next version
Check that the upgrade was not rolled back:
  - The upgrade stands
Check that nothing else failed:
  - Nothing failed that no rule goes back for
Plan the rollback:
  - Plan the way back
Determine how far the upgrade got:
  - Find out how far the upgrade has come
Show the plan:
  - Say what will be done
Ask before changing anything:
  - Ask before anything is changed
  - Leave time for Ctrl-C
Roll back the control plane:
  - Roll the control plane back
Restore the saved configuration:
  - Put the saved configuration back
Restart the kubelet with its restored kubeconfig:
  - Restart the kubelet with its kubeconfig
Restore the cluster configuration:
  - Put the cluster's configuration back
Restore the objects that the upgrade changed:
  - Put back what the upgrade changed in kube-system
Wait until every node runs the restored kube-proxy:
  - Check whether the cluster runs kube-proxy
  - Look whether the nodes run kube-proxy
  - Wait until kube-proxy is what it was on every node
Copy the snapshot to every control plane node:
  - Copy the snapshot to every control plane
  - Bring the snapshot to every control plane
Read the etcd members:
  - Look at the members
  - Check that every control plane runs an etcd member
  - Every control plane has a member of its own
  - Check that no control plane is left out
  - No control plane is left out
  - Check that the inventory has every member
  - The inventory names the host of every member
  - Set the member's address and the new cluster's token
  - Note the member, and a name for the new cluster
Compute the snapshot's checksum:
  - Read the sum of the snapshot
Check the snapshot against its recorded checksum:
  - The snapshot is what backup.yml saved
Create the directory for the snapshot:
  - Make a folder for it
Copy the snapshot:
  - Copy it to the host
Verify the copied snapshot:
  - Prove it there
Check that API watchers will notice the restore:
  - What watches the API can be told that the store went back
  - Check that all control planes have the same restore tool
  - All control planes restore with tools of one kind
Stop the apiservers and controllers:
  - Stop the apiservers and what works for them
Wait until all members are healthy at the same revision:
  - Wait until all members are well and have the same revision
Raise the revision above the previous one:
  - Put the revision past the one of before
Start the controllers:
  - Start what works for them
Verify the restore:
  - Prove the restore
Write a test object:
  - Write to the cluster
Read the test object:
  - Read it back
Check the test object:
  - What was written is there
Delete the test object:
  - Remove it again
Wait until the control plane pods are Ready:
  - Wait until the pods of the control plane are Ready
Remove the copied snapshot:
  - Remove the copy of the snapshot
Report what was lost:
  - Say what was lost
Check that an export is given:
  - An export is named
Check the patterns:
  - What narrows the restore is not blank
Compare the objects:
  - See what differs
  - Compare the cluster with the export
Restore the network, and everything else with a placeholder as its image:
  - Restore what needs its real images
  - Restore the applications with a placeholder as their image
Decrypt the backup until the run ends:
  - Decrypt the backup
  - Encrypt the backup again
Show the differences:
  - Say what differs
Restore the objects:
  - Restore them
Report what was left out:
  - Say what was left out
Check that a snapshot is given:
  - A snapshot is named
Download the packages:
  - Renew the key of the package repository
  - Switch the package repository to this minor version
  - Prepare the kubelet's configuration
  - Download kubeadm, kubelet and kubectl
Install kubeadm:
  - Switch the package repository to this minor version
  - Prepare the kubelet's configuration
  - Install {{ packages | default([]) | join(', ') }} {{ kube_version }}
'{{ ''Download'' if kup_download_only else ''Install'' }} containerd {{ containerd_version }}':
  - '{{ ''Download'' if download_only else ''Install'' }} containerd {{ containerd_version }}'
  - '{{ ''Download'' if download_only else ''Install'' }} containerd {{ containerd_version }} with dnf or zypper'
Look for updates of packages:
  - Determine what the node has to do
  - Update the lists of packages
  - Look for the file that requires a reboot
  - Ask dnf whether a reboot is required
  - Record whether a reboot is required
  - Check whether a reboot is required
Check that nodes and control plane components are Ready with the expected version:
  - Check that every control plane component has the expected version
  - Every component has the version and is ready
  - Check that every node is Ready and has the expected version
  - Every node is Ready, schedulable as before, and has the version
  - Determine the expected version
  - Read the control plane pods
  - Read the control plane's pods
  - Verify
Drain the node:
  - Maintain the drained node
  - Upgrade the kubelet of a drained node
  - Report that the node was skipped
  - Say that the node keeps its kubelet
Maintain the node:
  - Maintain the node unless it has nothing to do
Upgrade the workers:
  - Prepare the workers for a later version
  - Upgrade the workers and record failures
  - Upgrade the workers or note which failed
Wait until the node is Ready:
  - Read the kubelet's lease
  - Read when the kubelet was last heard of
  - Wait until the kubelet renews its lease
  - Wait until it is heard of again
  - Wait until the node is Ready with the new version
  - Wait until the node is Ready with the saved version
Decide whether to roll back:
  - Record that the time limit has passed
  - Note that the time is over
  - Run the upgrade
  - Upgrade it
  - Upgrade the control plane
Let evicted pods prefer restored nodes:
  - Roll back the host
  - Roll the host back
Run the hook {{ moment }}:
  - Run the hook
Upgrade the control plane nodes:
  - Upgrade the control planes
  - Upgrade the control planes unless one fails
  - Upgrade the control planes or note that one failed
Upgrade the control plane's kubelets:
  - Upgrade the control planes' kubelets
  - Upgrade the control planes' kubelets unless one fails
  - Upgrade the control planes' kubelets or note that one failed
Verify the cluster:
  - Verify the cluster and record failures
  - Verify the cluster or note that it is not as it should be
Wait until the API servers run the version:
  - Wait until these workers can be taken down
  - Wait until these workers may go down
  - Upgrade the worker
Wait until these nodes can be taken down:
  - Check that nothing has stopped working
Update the packages:
  - Work on the drained node
Check whether this node runs an etcd member:
  - Check whether this control plane runs an etcd member
Maintain the control plane nodes:
  - Maintain the control planes
Create the first control plane node:
  - Create the first control plane
Share the certificates with the other control plane nodes:
  - Share the certificates with the other control planes
Roll back the control plane's packages:
  - Roll back the control planes' packages
Record what works:
  - Determine whether an upgrade is needed
  - Note whether there is something to upgrade
Record what works unless that is known:
  - Record the start time
  - Note when it began
Start the previous version with today's settings:
  - Remember the confirmation
Prepare the kubelet's package:
  - Find the nodes whose kubelet is outdated
  - Read the node
  - Upgrade the kubelet
  - Upgrade the kubelet unless it has the version
  - Upgrade the control plane's kubelet
  - Wait until an upgraded node is Ready
Start the new version on a copy of the cluster:
  - Run the trial, unless it ran during the downloads
Test the node:
  - Check that containerd can start a pod
  - Start and delete a pod
  - Start a pod on this node
  - Delete the pod
Delete the Leases of the controllers from the snapshot:
  - Delete the controller manager's Lease from the snapshot
Wait until the controllers lead:
  - Wait until a controller manager leads
Download the saved versions:
  - Renew the key of the package repository
  - Check that the previous version is available
Install Kubernetes:
  - Read the version of the cluster
  - Switch the package repository to this version
Check that the original cluster is not deleted:
  - Compare the cluster on these hosts with that of the backup
Wait until the same works in the new cluster:
  - Read what works in the old cluster
Read kubeadm's configuration:
  - Show the images that are left to the kubelet
Delete the records of the upgrade:
  - Forget the upgrade
Test any nodes that are still cordoned:
  - Test the nodes that the upgrade has left cordoned
