# kup-play: procedures/bluegreen/switch.yml
# Sends the traffic to a cluster with your own tasks, and hands the CronJobs over to it.
#   active: the group of the cluster
#   kup_may_fail: whether the run goes on if the CronJobs do not follow; the summary reports that
- name: Record that the traffic is being switched
  bluegreen_traffic: {state: switching, to: "{{ active }}"}

- name: Run your own tasks for the switch
  include_tasks: "{{ kup_switch_file }}"

- name: Record where the traffic is
  bluegreen_traffic: {state: switched, to: "{{ active }}", back: "{{ active == bluegreen_from }}"}

# In the new cluster, the applications are watched before the run waits for any Job.
- name: Hand the CronJobs over
  bluegreen_cron_jobs:
    transfer: "{{ kup_transfer }}"
    back: "{{ active == bluegreen_from }}"
    timeout: "{{ ready_timeout if active == bluegreen_from else omit }}"
  ignore_errors: "{{ kup_may_fail }}"
