#!/bin/sh
# baseline.sh FORKS SSH...: runs `SSH ADDRESS sh -s <HOST.sh` for each line "HOST ADDRESS" of the file
# `addresses`.
at_once=$1
shift
export SSH="$*"
# shellcheck disable=SC2016 # for the shell within
exec xargs -P "$at_once" -L 1 sh -c 'exec $SSH "$2" "sh -s" <"$1.sh" >/dev/null' sh <addresses
