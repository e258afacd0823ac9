#!/bin/sh
# Runs the cluster that this folder describes. The steps that depend on the platform are in
# platform.sh.
set -eu

usage='Usage:
  sh deploy.sh                   start the members, and bring them changed files without a restart
  sh deploy.sh --restore [FILE]  replace all data with a backup; default: the newest scheduled one'

folder=$(cd "$(dirname "$0")" && pwd)

fail() {
  printf 'Error: %s\n' "$*" >&2
  exit 1
}

. "$folder/platform.sh"

deploy() {
  install_members
  start_members
  for file in "$folder"/members/*/conclave.env; do
    grep -q '^ETCD_INITIAL_CLUSTER_STATE=new' "$file" || continue
    settings=$(sed 's/^\(ETCD_INITIAL_CLUSTER_STATE\)=new/\1=existing/' "$file")
    printf '%s\n' "$settings" >"$file"
    was_new=true
  done
  [ -z "${was_new:-}" ] || install_members
  echo 'All members are ready.'
}

# Copies the backup with the highest revision to $backup.
fetch_newest_backup() {
  found=
  for member in $(list_members); do
    names=$(run_data_script "$member" list </dev/null)
    found="$found$(printf '\n%s' "$names" | sed -n "s/.*-r\([0-9]*\)\.db$/\1 & $member/p")
"
  done
  set -- $(printf '%s' "$found" | sort -n | tail -n 1)
  [ $# = 3 ] || fail 'no member has a scheduled backup. Give the path of a backup after --restore.'
  echo "Restoring $2 from $3."
  run_data_script "$3" read "$2" </dev/null >"$backup"
}

restore() {
  backup=${1:-}
  [ -z "$backup" ] || [ -f "$backup" ] || fail "$backup is not a file."
  install_members
  prepare_restore
  if [ -z "$backup" ]; then
    backup=$(mktemp)
    trap 'rm -f "$backup"' EXIT
    fetch_newest_backup
  fi
  for member in $(list_members); do run_data_script "$member" receive <"$backup"; done
  stop_members
  ran_until=$(run_data_script "$member" time </dev/null)
  for member in $(list_members); do
    run_data_script "$member" restore "$ran_until" "$(format_initial_cluster)" </dev/null ||
      fail "could not restore $member. Remove the cause, and run this command again."
  done
  deploy
}

case $#,${1:-} in
  0,) deploy ;;
  [12],--restore) shift && restore "$@" ;;
  1,-h | 1,--help) echo "$usage" ;;
  *) fail "unknown arguments: $*
$usage" ;;
esac
