# The steps of deploy.sh for members on machines. It reaches each with ssh, under the name in
# members/*/host, and needs root there or sudo without a password. For localhost it needs no ssh.

as_root='$([ "$(id -u)" = 0 ] || echo sudo)'

list_members() {
  ls "$folder/members"
}

# Runs a shell command on the machine of a member.
run_on() {
  host=$(tr -d '\r' <"$folder/members/$1/host")
  if [ "$host" = localhost ]; then sh -c "$2"; else ssh -- "$host" "$2"; fi
}

# Calls a function for each member. It goes on after a failure, and lists those members in $failed.
for_each_member() {
  failed=
  for member in $(list_members); do "$1" "$member" "${2:-}" || failed="$failed $member"; done
  [ -z "$failed" ]
}

install_member() {
  tar -C "$folder/members/$1" -cf - . | run_on "$1" "
    copy=\$(mktemp -d) && trap 'rm -rf \"\$copy\"' EXIT &&
      tar -C \"\$copy\" -xmf - && $as_root sh \"\$copy/member.sh\" install"
}

run_step() {
  run_on "$1" "$as_root sh /etc/conclave/member.sh $2" </dev/null
}

install_members() {
  for_each_member install_member ||
    fail "could not install the files of$failed. Remove the cause, and run this command again.
Without ssh, copy the member's folder to its machine, and run \"sudo sh member.sh\" in it.
If a machine is lost for good, move its folder out of members; \"conclave init --add\" replaces it."
}

start_members() {
  for_each_member run_step start || fail "could not start$failed."
  echo 'Waiting for the members.'
  for member in $(list_members); do
    run_step "$member" wait ||
      fail "$member is not ready. Check its log, and that the members reach each other on port 2380."
  done
}

# Makes the next start of each member use the installed settings.
reload_members() {
  for member in $(list_members); do run_step "$member" reload || fail "$member did not start again."; done
}

prepare_restore() {
  :
}

stop_members() {
  for_each_member run_step stop || fail "could not stop$failed."
}

format_initial_cluster() {
  for member in $(list_members); do
    sed -n "s/^ETCD_INITIAL_ADVERTISE_PEER_URLS=/$member=/p" "$folder/members/$member/conclave.env"
  done | tr -d '\r' | paste -s -d , -
}

run_data_script() {
  on=$1
  shift
  run_on "$on" "$as_root sh /etc/conclave/member.sh data$(printf " '%s'" "$@")"
}
