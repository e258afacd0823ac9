#!/bin/sh
# Runs the cluster that this folder describes; see --help. platform.sh reaches the members.
set -eu
set -- deploy --dir "$(dirname "$0")" "$@"

if command -v conclave >/dev/null; then exec conclave "$@"; fi
if npx --no --offline -- conclave --version </dev/null >/dev/null 2>&1; then
  exec npx --no --offline -- conclave "$@"
fi
echo 'Error: the command conclave is missing. Put it on the PATH, or run this script in a project that has the package.' >&2
exit 1
