#!/bin/sh
# Attaches the agent to the program: attach-agent.sh AGENT PROGRAM
# Appends the gzipped agent and a line with its sizes, which src/runner/transport/payload.rs reads.
set -eu
agent=$1 program=$2
new=$program.new.$$
trap 'rm -f "$new" "$new.gz"' EXIT
# COMPRESS: another program that writes the gzip format to stdout.
${COMPRESS:-gzip -9nc} "$agent" >"$new.gz"
hash=$(sha256sum <"$agent")
cp -p "$program" "$new"
cat "$new.gz" >>"$new"
printf 'KUP-PLAY-AGENT %s %012d %012d\n' "${hash%% *}" "$(wc -c <"$agent")" "$(wc -c <"$new.gz")" >>"$new"
mv -f "$new" "$program"
