# kup-play: procedures/bluegreen/switch.yml
# Sends the traffic to a cluster with your own tasks, and hands the CronJobs over to it.
#   kup_active: the group of the cluster
#   kup_may_fail: whether the run goes on if the CronJobs do not follow; the summary reports that
- name: Record that the traffic is being switched
  bluegreen_traffic: {state: switching, to: "{{ kup_active }}"}

- name: Run your own tasks for the switch
  include_tasks: "{{ kup_switch_file }}"
  vars: {active: "{{ kup_active }}"}

- name: Record where the traffic is
  bluegreen_traffic: {state: switched, to: "{{ kup_active }}", back: "{{ kup_active == bluegreen_from }}"}

# In the new cluster, the applications are watched before the run waits for any Job.
- name: Hand the CronJobs over
  bluegreen_cron_jobs:
    transfer: "{{ kup_transfer }}"
    back: "{{ kup_active == bluegreen_from }}"
    timeout: "{{ ready_timeout if kup_active == bluegreen_from else omit }}"
  ignore_errors: "{{ kup_may_fail }}"
