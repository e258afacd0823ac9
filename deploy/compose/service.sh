# The steps of member.sh with Docker Compose.

owner=2379
service_file=compose.yaml

compose() {
  docker compose --file /etc/conclave/compose.yaml "$@"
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

# A container keeps the variables with which it was created.
reload_service() {
  compose up --force-recreate --wait --wait-timeout 120
}

stop_service() {
  compose down
}

run_as_member() {
  compose run --rm -T --entrypoint sh conclave "$@"
}
