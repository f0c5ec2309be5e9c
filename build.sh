#!/usr/bin/env bash
# Builds, tests and tries Slipway. Needs a Debian 12 or 13 machine and root (or sudo), and brings
# everything else itself: a cached Debian 13 tools tree, in which the rest runs.
set -euo pipefail

top=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
readonly top
readonly cache=${SLIPWAY_CACHE:-/var/cache/slipway}
# Nodes take upgrades only from who has these: no command removes them.
readonly keys=${SLIPWAY_KEYS:-/var/lib/slipway-site}
out=${SLIPWAY_OUT:-$top/out}
readonly suite=trixie

usage() {
    cat <<USAGE
usage: ./build.sh [COMMAND] [--mirror URL] [OPTIONS]

  build [--verbose] [--refresh]
                          build the ISO into out/ (also without COMMAND); --refresh uses Debian's
                          newest packages, for a new release
  test [--quick] [-- PYTEST ARGS]
                          formatting, lint, types, unit tests, QEMU tests; builds the ISO for these.
                          --quick runs only what needs no ISO
  try [--layout L] [--firmware bios|uefi] [--awkward | --nodes N [--netboot]] [--keep]
                          install the ISO in QEMU and wait until the node is ready
  serve --site FILE       feed netboot files and answers to the computers of a site
  bench serve             measure that server with simulated machines
  run -- CMD ...          any command inside the tools tree
  clean [--all]           remove the build's outputs; with --all the caches too

  --mirror URL            the Debian mirror; without it, the one that this machine's apt uses
  --out FOLDER            where builds go instead of out/
USAGE
}

fail() {
    printf 'build.sh: %s\n' "$1" >&2
    exit 2
}

# Where Debian comes from: the first repository that this machine's apt knows as LABEL. In a container
# apt keeps no index of its packages, and takes seconds to make one.
repository_of() {
    # shellcheck disable=SC2016
    apt-get --option "Dir::Cache::pkgcache=$cache/packages.bin" indextargets \
        --format '$(LABEL) $(REPO_URI)' 'Created-By: Packages' |
        awk -v label="$1" '$1 == label { print $2; exit }'
}

host_packages() {
    local missing=()
    for package in mmdebstrap debian-archive-keyring; do
        dpkg-query --show --showformat='${db:Status-Status}' "$package" 2>/dev/null |
            grep -qx installed || missing+=("$package")
    done
    if ((${#missing[@]})) || [[ -z $mirror && -z $(repository_of Debian) ]]; then
        apt-get update -qq
    fi
    if ((${#missing[@]})); then
        printf 'installing on this machine: %s\n' "${missing[*]}"
        DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends \
            "${missing[@]}" >/dev/null
    fi
}

# What apt needs to know inside the trees: repositories, and how this machine reaches them.
apt_settings() {
    local debian=${mirror:-$(repository_of Debian)} security
    security=$(repository_of Debian-Security)
    [[ -n $debian ]] || fail "this machine's apt knows no Debian repository; give one with --mirror"
    [[ -z $mirror && -n $security ]] || security=${debian%/}-security
    local components='main contrib non-free-firmware'
    mkdir -p "$cache/apt"
    printf 'deb %s %s %s\n' \
        "$debian" "$suite" "$components" \
        "$debian" "$suite-updates" "$components" \
        "$security" "$suite-security" "$components" >"$cache/apt/sources.list"
    {
        apt-config dump | grep -E '^Acquire::(https?::|Check-Valid-Until)' || true
        printf 'Acquire::Languages "none";\nAPT::Install-Recommends "false";\n'
    } >"$cache/apt/apt.conf"
}

tools_tree() {
    local packages key
    packages=$(grep -v '^#' "$top/image/tools.packages" | paste -sd,)
    key=$(printf '%s' "$suite $packages" | sha256sum | cut -c-16)
    tools=$cache/tools/$key
    mkdir -p "$cache/tools"
    # Held, and inherited, until the last command in the tree has ended.
    until exec 8>"$tools.lock" && flock --shared 8 && [[ -d $tools && $tools.lock -ef /dev/fd/8 ]]; do
        exec 8>&-
        make_tools_tree "$packages"
    done
}

# Who needs another tree does not wait for this one.
make_tools_tree() {
    exec 9>"$cache/lock"
    flock 9
    if [[ ! -d $tools ]]; then
        printf 'making the tools tree (once, some minutes)\n'
        remove_unused_trees
        mkdir -p "$out/logs"
        mmdebstrap --mode=root --variant=minbase --format=directory \
            --aptopt="$cache/apt/apt.conf" --dpkgopt=force-unsafe-io \
            --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/doc/*' \
            --include="$1" "$suite" "$tools.partial" "$cache/apt/sources.list" \
            >"$out/logs/tools.log" 2>&1 ||
            fail "the tools tree could not be made; see $out/logs/tools.log"
        mv "$tools.partial" "$tools"
    fi
    exec 9>&-
}

# Another checkout with other packages may be at work in a tree of its own.
remove_unused_trees() {
    local lock
    rm -rf "$cache"/tools/*.partial
    for lock in "$cache"/tools/*.lock; do
        [[ -e $lock ]] || continue
        flock --exclusive --nonblock "$lock" rm -rf "${lock%.lock}" "$lock" || true
    done
}

# Where git keeps the history when the checkout is one of several worktrees.
git_folder() {
    local folder
    [[ -f $top/.git ]] || return 0
    read -r _ folder <"$top/.git"
    printf '%s' "${folder%/worktrees/*}"
}

# Runs a command in the tools tree, with the checkout, its history, the cache and the folder of a site
# file at their own paths. The mounts live in a namespace of their own and go with it.
enter() {
    # shellcheck disable=SC2016
    unshare --mount --propagation private bash -euc '
        tools=$1 top=$2 git=$3 cache=$4 keys=$5 out=$6 site=$7
        shift 7
        mount --bind "$tools" "$tools"
        mount --rbind /dev "$tools/dev"
        mount --rbind /sys "$tools/sys"
        mount -t proc proc "$tools/proc"
        mount -t tmpfs tmpfs "$tools/run"
        mount -t tmpfs tmpfs "$tools/tmp"
        for folder in "$top" "$git" "$cache" "$keys" "$out" "${site%/*}"; do
            [[ $folder ]] || continue
            mkdir -p "$tools$folder"
            mount --rbind "$folder" "$tools$folder"
        done
        # Others may be reading these files of the tree: one is only written when it differs.
        for file in resolv.conf hosts pip.conf ssl/certs/ca-certificates.crt; do
            [[ ! -e /etc/$file ]] || cmp --silent "/etc/$file" "$tools/etc/$file" ||
                cp -L "/etc/$file" "$tools/etc/$file"
        done
        # Not chroot: below one, no container can have users of its own.
        cd "$tools"
        pivot_root . .
        umount --lazy .
        exec env -i -C "$top" \
            PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
            HOME=/root LANG=C.UTF-8 TERM="${TERM:-dumb}" CI="${CI:-}" \
            PYTHONPYCACHEPREFIX="$cache/python" BLACK_CACHE_DIR="$cache/black" \
            SLIPWAY_CACHE="$cache" SLIPWAY_KEYS="$keys" SLIPWAY_OUT="$out" "$@"
    ' _ "$tools" "$top" "$(git_folder)" "$cache" "$keys" "$out" "$site" "$@"
}

# By name: prepared media lie in out/, and SLIPWAY_CACHE may be a folder with other things. In a
# folder that --out named, such names may be anybody's.
clean() {
    local name out=$top/out
    if [[ -e $out/SHA256SUMS ]]; then
        while read -r _ name; do
            rm -f "$out/$name"
        done <"$out/SHA256SUMS"
    fi
    rm -rf "$out"/{cache,cluster,cluster-lab,cluster-page,lab,logs,manifest.json,netboot,repository,serve,SHA256SUMS}
    [[ ! -d $out ]] || rmdir --ignore-fail-on-non-empty "$out"
    [[ ${1-} == --all && -d $cache ]] || return 0
    rm -rf "$cache"/{apt,black,libvirt,lint,lock,mypy,packages.bin,python,steps,tools}
    rmdir --ignore-fail-on-non-empty "$cache"
}

give_back() {
    [[ -z ${SUDO_UID:-} || ! -d $out ]] || chown -R "$SUDO_UID:${SUDO_GID:-0}" "$out"
}

main() {
    command -v apt-get >/dev/null || fail "this needs Debian 12 or 13"
    ((EUID == 0)) || command -v sudo >/dev/null || fail "this needs root, and there is no sudo here"
    ((EUID == 0)) || exec sudo --preserve-env=SLIPWAY_CACHE,SLIPWAY_KEYS,SLIPWAY_OUT,CI -- "$0" "$@"
    local command=build
    [[ $# -eq 0 || $1 == --[!h]* ]] || {
        command=$1
        shift
    }
    mirror="" site=""
    local arguments=()
    while (($#)); do
        case $1 in
        --mirror) mirror=${2:?--mirror needs a URL} && shift 2 ;;
        --mirror=*) mirror=${1#*=} && shift ;;
        --out)
            out=$(realpath -m -- "${2:?--out needs a folder}")
            shift 2
            ;;
        --out=*) set -- --out "${1#*=}" "${@:2}" ;;
        --site)
            site=$(realpath -- "${2:?--site needs a file}")
            arguments+=(--site "$site") && shift 2
            ;;
        --site=*) set -- --site "${1#*=}" "${@:2}" ;;
        --) arguments+=("${@:2}") && break ;;
        *) arguments+=("$1") && shift ;;
        esac
    done
    case $command in
    help | -h | --help) usage && exit 0 ;;
    build | test | try | serve | run) ;;
    bench) [[ ${arguments[*]-} == serve ]] || fail "what can be measured is: serve" ;;
    clean)
        clean "${arguments[@]}"
        exit 0
        ;;
    *) usage >&2 && fail "there is no command $command" ;;
    esac

    mkdir -p "$cache" "$out"
    [[ -d $keys ]] || install --directory --mode=700 "$keys"
    trap give_back EXIT
    host_packages
    apt_settings
    tools_tree
    case $command in
    build) enter python3 -m image build "${arguments[@]}" ;;
    test)
        enter python3 -m pytest -p tests.build --numprocesses auto --dist loadgroup --durations 40 \
            "${arguments[@]}"
        ;;
    try) enter python3 -m image try "${arguments[@]}" ;;
    serve) enter python3 -m image serve "${arguments[@]}" ;;
    bench) enter python3 -m tests.bench.serve ;;
    run) enter "${arguments[@]:?run needs a command}" ;;
    esac
}

main "$@"
