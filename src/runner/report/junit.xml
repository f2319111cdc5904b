<?xml version="1.0" encoding="utf-8"?>
<testsuites disabled="0" errors="0" failures="{{ failures }}" tests="{{ cases | length }}" time="{{ seconds | round(3) }}">
  <testsuite disabled="0" errors="0" failures="{{ failures }}" name="{{ name }}" skipped="{{ skipped }}" tests="{{ cases | length }}" time="{{ seconds | round(3) }}">
{%- for case in cases %}
    <testcase classname="{{ case.class }}" name="{{ case.name }}" time="{{ case.seconds | round(3) }}">
{%- if case.outcome == "failed" %}
      <failure message="{{ case.message }}" type="failure">{{ case.result or case.message }}</failure>
{%- elif case.outcome == "skipped" %}
      <skipped>{{ case.message }}</skipped>
{%- elif case.result %}
      <system-out>{{ case.result }}</system-out>
{%- endif %}
    </testcase>
{%- endfor %}
  </testsuite>
</testsuites>
