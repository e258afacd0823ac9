# Installs the dependencies and the tools of the tests, and exports the variables that name them.
# `.ci/run` sources this file, and gives it the folders $tools and $results. The names of the
# installations that failed twice end up in the array `missing`. Their tests are skipped.

mkdir -p "$tools"
export PATH="$tools/bin:$tools/conda/bin:$PATH"

declare -A installations variables

# Runs a command beside the other installations, and once more if it fails.
# Usage: start NAME [VARIABLE=PATH]... COMMAND... The variables are exported if it succeeds.
start() {
  local name=$1 log="$results/$1.log"
  shift
  while [[ $1 == *=* ]]; do variables[$name]+="$1"$'\n' && shift; done
  (SECONDS=0; { ("$@") || ("$@"); } >"$log" 2>&1 && echo "installed $name in $SECONDS s") &
  installations[$name]=$!
}

# Programs that tests run, and their Debian packages. Outside of CI, tests skip without them.
programs=(etcd etcdctl openssl protoc curl script systemd-analyze python3 zsh fish chromium-headless-shell ip)
packages=(etcd-server etcd-client openssl protobuf-compiler libprotobuf-dev curl bsdutils procps systemd
  python3 zsh fish chromium-headless-shell fonts-dejavu-core iproute2)
is_full() { [ "${TEST_DEPTH:-}" = full ]; }
if is_full; then
  programs+=(prometheus promtool nginx haproxy nft sshd ssh sudo psql pg_ctlcluster tini)
  packages+=(prometheus nginx libnginx-mod-stream haproxy nftables openssh-server sudo postgresql tini)
fi
install_packages() {
  export DEBIAN_FRONTEND=noninteractive
  local install=(apt-get install -y -qq --no-install-recommends -o Dpkg::Options::=--force-unsafe-io)
  apt-get update -qq
  "${install[@]}" "${packages[@]}" && return
  # One missing package would keep apt from installing the others.
  for package in "${packages[@]}"; do "${install[@]}" "$package"; done
  return 1
}
hash "${programs[@]}" 2>/dev/null || start 'Debian packages' install_packages

# Debian has etcd 3.4, and tests also compare with the server and the tools of 3.7. It has neither
# CoreDNS nor h2spec. Builds with the same flags share compiled packages, so they take turns.
# They finish sooner without inlining and debug information.
export GOFLAGS="$(go env GOFLAGS) '-gcflags=all=-l -dwarf=false' -ldflags=-w"
in_go_module() { exec 9>"$tools/go.lock" && flock 9 && cd "$(mktemp -dp "$results")" && go mod init tools; }
install_etcd() {
  local version=3.7.5
  "$tools/etcd-3.7/etcd" --version | grep -qx "etcd Version: $version" && return
  in_go_module && go get -tool go.etcd.io/etcd/{server,etcdctl,etcdutl}/v3@v$version &&
    GOBIN="$tools/etcd-3.7" go install tool && mv "$tools"/etcd-3.7/{server,etcd}
}
install_coredns() {
  local source=$PWD/test/registry/coredns
  in_go_module && cp "$source"/* . && go mod edit -require github.com/coredns/coredns@v1.15.0 &&
    go build -mod=mod -o "$tools/bin/coredns"
}
install_h2spec() {
  in_go_module && GOBIN="$tools/bin" go install github.com/summerwind/h2spec/cmd/h2spec@v2.2.1+incompatible
}
[ -n "${ETCD37_DIR:-}" ] || start 'etcd 3.7' ETCD37_DIR="$tools/etcd-3.7" install_etcd

# Installs a folder of .ci/tools from its lock file. Further arguments go to npm.
install_npm() {
  local folder=$tools/$1
  cmp -s ".ci/tools/$1/package-lock.json" "$folder/installed" && return
  mkdir -p "$folder" && cp ".ci/tools/$1"/* "$folder" && cd "$folder" &&
    npm ci --no-progress "${@:2}" && cp package-lock.json installed
}
bin=node_modules/.bin
start 'the oldest Node' OLDEST_NODE="$tools/node/$bin/node" install_npm node
start Deno DENO_BIN="$tools/deno/$bin/deno" install_npm deno
start Bun BUN_BIN="$tools/bun/$bin/bun" install_npm bun

# Debian lacks these, or has old versions. Tests check the files for Compose, Kubernetes and GitHub.
# Installations take turns, because they share a cache.
install_conda() {
  [ "$(cat "$tools/$1/installed")" = "$*" ] && return
  rm -rf "${tools:?}/$1"
  flock "$tools/conda.lock" micromamba create -y -p "$tools/$1" -c conda-forge "${@:2}" &&
    mkdir -p "$tools/$1" && echo "$*" >"$tools/$1/installed"
}

# The tools of FOREIGN_TESTS in jest.config.mjs, and the other package managers.
if is_full; then
  [ -n "${COREDNS_BIN:-}" ] || hash coredns 2>/dev/null || start CoreDNS install_coredns
  hash h2spec 2>/dev/null || start h2spec install_h2spec
  start 'npm 12' NPM12_BIN="$tools/npm/$bin/npm" install_npm npm
  start pnpm PNPM_BIN="$tools/pnpm/$bin/pnpm" install_npm pnpm
  start Yarn YARN4_BIN="$tools/yarn/$bin/yarn" install_npm yarn
  start Next.js NEXTJS_DIR="$tools/nextjs" install_npm nextjs
  for major in 10 11 12; do
    [ -n "${NESTJS_DIR:-}" ] || start "NestJS $major" NESTJS_DIR="$tools/nestjs" install_npm "nestjs/$major"
  done
  hash traefik docker-compose kubectl actionlint 2>/dev/null ||
    start 'Traefik, Compose, kubectl and actionlint' install_conda conda \
      traefik=3.7.1 docker-compose=5.5.1 kubernetes-client=1.34.3 actionlint=1.7.12
  # This folder stays off the PATH, since other tests need other versions of etcd and CoreDNS.
  [ -n "${KUBERNETES_DIR:-}" ] ||
    start Kubernetes KUBERNETES_DIR="$tools/kubernetes" install_conda kubernetes \
      kubernetes-server=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16 coredns=1.8.4
fi

# Tests build the last release.
if [ "$(git rev-parse --is-shallow-repository)" = true ]; then
  start 'the released commit' git fetch --quiet --unshallow
fi

start dependencies npm ci --no-progress

missing=()
for name in "${!installations[@]}"; do
  if wait "${installations[$name]}"; then
    while read -r variable; do [ -z "$variable" ] || export "$variable"; done <<<"${variables[$name]:-}"
  else
    cat "$results/$name.log"
    missing+=("$name")
  fi
done
