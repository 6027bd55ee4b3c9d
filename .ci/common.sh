# Shared by .ci/run and .ci/release, which source it in the repository root.
# shellcheck shell=bash
export CI=true
export PATH="$PATH:/usr/sbin:/sbin"

step_times=() step_name='' step_start=0

# Runs a command, and notes its time for print_times.
step() {
  step_name=$* step_start=$SECONDS
  echo "== ${step_start} s: $*"
  "$@"
  end_step
}

# Runs functions at the same time, for steps that download or use one core. Fails if any does, once all have ended.
together() {
  local one pids=() status=0
  for one; do
    "$one" &
    pids+=("$!")
  done
  for one in "${pids[@]}"; do wait "$one" || status=$?; done
  return "$status"
}

end_step() {
  step_times+=("$(printf '%6d s  %s' $((SECONDS - step_start)) "$step_name${1:-}")")
  step_name=
}

print_times() {
  [[ -z $step_name ]] || end_step ' (failed)'
  printf '# %s\n' '' 'Steps:' "${step_times[@]}" "$(printf '%6d s  in all' "$SECONDS")"
}

install_tools() {
  local missing=() tool sudo=()
  # command:package
  for tool in chromium:chromium ip:iproute2 nginx:nginx-light pg_ctlcluster:postgresql promtool:prometheus \
    openssl:openssl ps:procps systemd-analyze:systemd tcpdump:tcpdump tshark:tshark \
    nft:nftables zstd:zstd lz4:lz4 pgbouncer:pgbouncer redis-server:redis-server \
    haproxy:haproxy; do
    command -v "${tool%:*}" >/dev/null || missing+=("${tool#*:}")
  done
  # Ubuntu has Chromium only as a snap. Without the faster headless shell, the tests use the whole browser.
  if grep -qsx 'ID=debian' /etc/os-release && ! command -v chromium-headless-shell >/dev/null; then
    missing+=(chromium-headless-shell)
  fi
  [[ -e /usr/lib/nginx/modules/ngx_stream_module.so ]] || missing+=(libnginx-mod-stream)
  ((${#missing[@]} > 0)) || return 0
  ((EUID == 0)) || sudo=(sudo)
  "${sudo[@]}" apt-get update
  "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "${missing[@]}"
}

# For .ci/release only, as root. The tests start podman themselves, so policy-rc.d keeps its services from starting.
install_container_tools() (
  packages=(podman runc netavark aardvark-dns iptables debootstrap curl nftables gcc)
  states=$(dpkg-query --show --showformat='${db:Status-Status}\n' "${packages[@]}" 2>&1 | sort -u) || true
  [[ $states != installed ]] || exit 0
  if [[ ! -e /usr/sbin/policy-rc.d ]]; then
    trap 'rm -f /usr/sbin/policy-rc.d' EXIT
    printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d
  fi
  apt-get update
  DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "${packages[@]}"
)

# Debian has no Helm, and only Compose 1.
install_deploy_tools() {
  local tools="${TSQ_INTEROP_CACHE:-$PWD/interop/.cache}/deploy-tools"
  export PATH="$PATH:$tools/bin"
  if command -v helm >/dev/null && { docker compose version || [[ -x $tools/bin/docker-compose ]]; } >/dev/null 2>&1; then
    return 0
  elif command -v micromamba >/dev/null; then
    micromamba create -y -q -p "$tools" -c conda-forge kubernetes-helm docker-compose
  else
    echo "Install Helm and Docker Compose 2, or micromamba so that this script can." >&2
    return 1
  fi
}

# For .ci/release only. Everything goes into the cache, so that no service is installed or started.
install_kubernetes() {
  local tools="${TSQ_INTEROP_CACHE:-$PWD/interop/.cache}/kubernetes"
  [[ ! -d $tools/containerd ]] || return 0
  if ! command -v micromamba >/dev/null; then
    echo "Install micromamba, so that this script can install Kubernetes." >&2
    return 1
  fi
  micromamba create -y -q -p "$tools" -c conda-forge kubernetes-{server,node,client}=1.34 etcd coredns cni-plugins runc jq
  # conda-forge has no containerd.
  (cd "$tools" && apt-get download -qq containerd && dpkg-deb --extract containerd_*.deb containerd)
}

# For .ci/release only: the real applications that interop/traffic records and replays.
install_applications() {
  local tools="${TSQ_INTEROP_CACHE:-$PWD/interop/.cache}/applications"
  export PATH="$PATH:$tools/bin"
  command -v gitea >/dev/null || micromamba create -y -q -p "$tools" -c conda-forge gitea=1.25.5
  command -v miniflux >/dev/null || install_go_program miniflux.app/v2@v2.3.6 "$tools/bin/miniflux"
  command -v pocketbase >/dev/null ||
    install_go_program github.com/pocketbase/pocketbase/examples/base@v0.40.4 "$tools/bin/pocketbase"
}

install_go_program() {
  CGO_ENABLED=0 GOBIN="$2.build" go install "$1"
  mv "$2.build"/* "$2"
  rmdir "$2.build"
}
