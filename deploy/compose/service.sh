# The steps of member.sh with Docker Compose.

owner=2379
service_file=compose.yaml

compose() {
  docker compose --file "${compose_file:-/etc/conclave/compose.yaml}" "$@"
}

prepare_service() {
  docker compose version >/dev/null || fail 'install Docker with its Compose plugin.'
}

install_service() {
  compose config --quiet
}

start_service() {
  compose up --detach --no-recreate
}

wait_for_service() {
  compose up --no-recreate --wait --wait-timeout 120 || { compose logs --tail 10 >&2 && false; }
}

stop_service() {
  compose down
}

run_as_member() {
  compose run --rm -T --entrypoint sh conclave "$@"
}

is_service_ready() {
  compose ps 2>/dev/null | grep -q '(healthy)'
}

# A container does not see storage that was mounted above its volume after it had started.
sees_backups() {
  set -- stat -L -c %d:%i /var/backups/conclave
  seen=$(compose exec -T conclave "$@") || return 0
  [ "$seen" = "$("$@")" ]
}
