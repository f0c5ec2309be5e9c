#!/usr/bin/env bash
# Builds, tests and tries Slipway. It needs Debian 12 or 13 and root (or sudo). Everything else
# comes from the tools tree, a cached Debian 13 system that this script creates and runs commands in.
set -euo pipefail
# The modes of the built files must not depend on the caller.
umask 022

top=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
readonly top
readonly cache=${SLIPWAY_CACHE:-/var/cache/slipway}
# Nodes accept only upgrades that are signed with these keys, so no command deletes them.
readonly keys=${SLIPWAY_KEYS:-/var/lib/slipway-site}
out=${SLIPWAY_OUT:-$top/out}
readonly suite=trixie

usage() {
    cat <<USAGE
usage: ./build.sh [COMMAND] [OPTIONS]

  build [--without-zfs] [--refresh | --locked] [--stack FILE] ...
                          build the ISO images into out/ (the default command)
  lock                    record Debian's newest packages, for build --locked
  outdated                list the packages with security updates since the lock
  why-big                 list what takes the space in the ISO image
  docs                    build the manual as a static site into out/manual/
  test [--quick] [-- PYTEST ARGS]
                          run the linters, the unit tests and the integration tests
  test --stale [--minutes N]
                          run the long tests that passed longest ago, or never
  try [--nodes N] [--keep] ...
                          install the ISO image on emulated servers
  serve --site FILE       install servers over the network (PXE)
  bench api               measure the REST API with 1,000 guests and a dead node
  bench backup            compare full backups, plain restic and repositories
  bench build             measure a cold build beside the bare tools
  bench commands [PART ...] [GUESTS ...]
                          compare everyday commands with the bare tools
  bench firewall          measure the firewall's share of a guest's start
  bench import            measure the extraction of a Proxmox VE backup
  bench serve|guests      measure the netboot server, or a cluster with 1,000 guests
  bench storage           compare writes to Ceph and DRBD with the bare tools
  bench ui                measure the web UI with 100 and 1,000 guests
  bench cluster [SIZE ...]
                          measure how fast a cluster forms, from a kit and by joining
  run -- COMMAND ...      run a command in the tools tree
  clean [--all]           delete the build's output, or its cache too

  --mirror URL            Debian mirror; default: the one that this host uses
  --out FOLDER            output directory; default: out
  --version               print the version

'./build.sh COMMAND --help' describes a command and shows an example.
For init, validate, plan, kit and prepare, install the slipway command:
  pipx install '.[serve]'
USAGE
}

# The help is here, not in Python, so that it needs neither root nor the tools tree.
command_help() {
    case $1 in
    build)
        cat <<HELP
usage: ./build.sh build [--verbose] [--refresh | --locked [PATH]] [--stack FILE]
                        [--without-zfs | --zfs-modules FILE] [--mirror URL] [--out FOLDER]

Build the ISO images, the netboot files and the package repository for upgrades.
Unchanged steps come from the cache.

  --verbose       show the output of the build tools
  --refresh       use Debian's newest packages, for a new release
  --locked [PATH] use the packages of a lock file, or of a release in a kept
                  repository; default: out/slipway.lock
  --without-zfs   build without OpenZFS, which is much faster
  --zfs-modules FILE
                  take the compiled modules from another build's
                  slipway-zfs-modules.tar
  --stack FILE    build the stack of this file, or 'backports' or 'storage',
                  into out/stack-NAME

example:
  ./build.sh build --refresh
HELP
        ;;
    lock)
        cat <<HELP
usage: ./build.sh lock [--file FILE] [--stack FILE] [--mirror URL] [--out FOLDER]

Write a lock file with the version and SHA-256 of every package that a build
needs. './build.sh --locked' builds from it.

  --file FILE     the lock file; default: out/slipway.lock
  --stack FILE    the stack, as for build

example:
  ./build.sh lock --file site.lock
HELP
        ;;
    outdated)
        cat <<HELP
usage: ./build.sh outdated [--file FILE] [--stack FILE] [--mirror URL] [--out FOLDER]

Compare a lock file with Debian's archive, and list the packages that have
security updates or other updates.

  --file FILE     a lock file or a kept release; default: the last build's lock
  --stack FILE    the stack, as for build

example:
  ./build.sh outdated --file site.lock
HELP
        ;;
    why-big)
        cat <<HELP
usage: ./build.sh why-big [--stack FILE] [--out FOLDER]

List the largest files of the built ISO image, and the largest packages of a node.

  --stack FILE    the stack, as for build

example:
  ./build.sh why-big
HELP
        ;;
    docs)
        cat <<HELP
usage: ./build.sh docs [--out FOLDER]

Build the manual as a static site, with search and the reference of every
command, into the directory manual of the output directory.

example:
  ./build.sh docs
HELP
        ;;
    test)
        cat <<HELP
usage: ./build.sh test [--quick] [-- PYTEST ARGS]
       ./build.sh test --stale [--minutes N] [PATH ...]

Run the linters, the type checker, the unit tests and the integration tests.
The ISO image is built first if a selected test needs it.

  --quick         run only the tests that need no ISO image
  --stale         run the long tests one at a time, beginning with those that
                  have never passed or passed longest ago
  --minutes N     start only the tests that should end within N minutes

example:
  ./build.sh test --quick -- tests/unit/installer
HELP
        ;;
    try)
        cat <<HELP
usage: ./build.sh try [--layout LAYOUT] [--firmware bios|uefi|uefi-sb] [--keep]
                      [--awkward | --slow-medium | --nodes N [--netboot]] [--bmc [BOOT]]
                      [--without-zfs] [--stack FILE] [--mirror URL] [--out FOLDER]

Build the ISO image if needed, install it on QEMU VMs, and wait until the nodes
are ready.

  --layout        lvm-ext4 (default), lvm-xfs, md-raid1, zfs-raid0, zfs-raid1,
                  zfs-raid10, zfs-raidz1, zfs-raidz2, zfs-raidz3, btrfs-raid0,
                  btrfs-raid1, btrfs-raid10 or data-pools
  --firmware      firmware of the servers; uefi-sb enables Secure Boot; default: uefi
  --nodes N       install 2 to 8 servers, which form one cluster
  --netboot       install the cluster over the network (PXE)
  --bmc [BOOT]    begin with servers that are off, and install them through
                  emulated BMCs; BOOT is network (default) or media
  --awkward       no serial port, a wrong clock, no time server
  --slow-medium   boot the menu entry that copies the ISO image to RAM first
  --without-zfs   build without OpenZFS, which is much faster
  --stack FILE    the stack, as for build
  --keep          leave the nodes running

example:
  ./build.sh try --nodes 3 --keep
HELP
        ;;
    serve)
        cat <<HELP
usage: ./build.sh serve [validate | render SERVER | install [SERVER ...]] --site FILE

Run the netboot server until Ctrl-C. It serves boot files, an answer file for
each server, and a web UI that shows the progress.
Warning: the selected disks of every approved server are erased.

  validate        check the site file and exit
  render SERVER   print the answer file that a server would get
  install         power the servers on through their BMCs, install them, and
                  exit when all are ready; see 'slipway serve install -h'
  --site FILE     the site file

example:
  ./build.sh serve validate --site examples/site.toml
HELP
        ;;
    bench)
        cat <<HELP
usage: ./build.sh bench api|backup|firewall|storage|ui|serve|guests|import|build [zfs]

api measures /cluster/resources beside a static file, on three nodes in namespaces.

ui measures the web UI in Chromium, on three nodes with 100 and 1,000 guests.

backup compares a backup to a directory, restic on the image file, and a repository.

storage compares writes to Ceph and to a mirror with the bare tools and a local disk.
'storage ceph' and 'storage drbd' run one half.

firewall measures the filtering of a starting VM, among 10 and 1,000 guests.

import compares the extraction of a VMA archive with zstd and a sparse copy.

serve measures the netboot server with simulated servers. guests measures three nodes in
namespaces with 100 and 1,000 guests, after a build. build measures a cold build
without ZFS beside the bare tools; 'build zfs' compiles OpenZFS with and without debug
information. All need a checkout.

'bench commands [PART ...] [GUESTS ...]' compares everyday work with the bare tools, on
three nodes in namespaces. The default numbers of guests are 10 and 1000. The parts are
cli, api, ui, incus, cpu and memory; docs/development.md describes them.

'bench cluster [SIZE ...] [--minutes N]' forms clusters in namespaces, from a kit
and by joining. The default sizes are 3, 8, 16, and the most that fit into RAM.
Each figure has a timeout of N minutes; default: 30.

example:
  ./build.sh bench serve
HELP
        ;;
    run)
        cat <<HELP
usage: ./build.sh run -- COMMAND ...

Run a command as root in the tools tree, a Debian 13 system with all build and
test tools. The command starts in the checkout, and leaves nothing in the tree.

example:
  ./build.sh run -- python3 -m pytest tests/unit/installer/plan
HELP
        ;;
    clean)
        cat <<HELP
usage: ./build.sh clean [--all] [--yes] [--out FOLDER]

Delete the ISO image, the packages, the netboot files and the repository of
releases from the output directory. Prepared images and the site's signing keys
are kept.

  --all           also delete the build cache
  --yes           do not ask for confirmation

example:
  ./build.sh clean --all
HELP
        ;;
    esac
}

print_version() {
    sed -n 's/^__version__ = "\(.*\)"$/slipway \1/p' "$top/agent/__init__.py"
}

fail() {
    printf 'build.sh: %s\n' "$1" >&2
    exit 2
}

# Prints the URL of the first apt repository on this host that has the given label. It uses its own
# package cache, because apt in a container keeps none and needs seconds to create one.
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
        printf 'installing on this host: %s\n' "${missing[*]}"
        DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends \
            "${missing[@]}" >/dev/null
    fi
}

# Writes standard input to a file atomically, because another build may be reading it.
replace_file() {
    local new
    new=$(mktemp "$1.XXXXXX")
    cat >"$new" && chmod 644 "$new" && mv "$new" "$1"
}

# Writes the apt configuration for the trees: the repositories, and this host's proxy settings.
apt_settings() {
    local debian=${mirror:-$(repository_of Debian)} security
    security=$(repository_of Debian-Security)
    [[ -n $debian ]] || fail "this host has no Debian repository configured; name one with --mirror URL"
    [[ -z $mirror && -n $security ]] || security=${debian%/}-security
    local components='main contrib non-free-firmware'
    mkdir -p "$cache/apt"
    printf 'deb %s %s %s\n' \
        "$debian" "$suite" "$components" \
        "$debian" "$suite-updates" "$components" \
        "$security" "$suite-security" "$components" | replace_file "$cache/apt/sources.list"
    {
        apt-config dump | grep -E '^Acquire::(https?::|Check-Valid-Until)' || true
        printf 'Acquire::Languages "none";\nAPT::Install-Recommends "false";\n'
    } | replace_file "$cache/apt/apt.conf"
}

# The build copies the manual's theme from the tree, together with its license notices.
licenses='path-include=/usr/share/doc/*/copyright'

tools_tree() {
    local packages key
    packages=$(grep -v '^#' "$top/image/tools.packages" | paste -sd,)
    key=$(printf '%s' "$suite $packages $licenses" | sha256sum | cut -c-16)
    tools=$cache/tools/$key
    mkdir -p "$cache/tools"
    # Commands inherit this lock, so it is held until the last one in the tree has exited.
    until exec 8>"$tools.lock" && flock --shared 8 && [[ -d $tools && $tools.lock -ef /dev/fd/8 ]]; do
        exec 8>&-
        make_tools_tree "$packages"
    done
}

# Only creation is serialized: a checkout that uses an existing tree does not wait for this lock.
make_tools_tree() {
    exec 9>"$cache/lock"
    flock 9
    if [[ ! -d $tools ]]; then
        printf 'creating the tools tree; this takes a few minutes, once\n'
        remove_unused_trees
        mkdir -p "$out/logs"
        mmdebstrap --mode=root --variant=minbase --format=directory \
            --aptopt="$cache/apt/apt.conf" --dpkgopt=force-unsafe-io \
            --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/doc/*' \
            --dpkgopt="$licenses" --include="$1" "$suite" "$tools.partial" "$cache/apt/sources.list" \
            >"$out/logs/tools.log" 2>&1 ||
            fail "the tools tree could not be created; see $out/logs/tools.log"
        mv "$tools.partial" "$tools"
    fi
    exec 9>&-
}

# Skips locked trees: a checkout with a different package list may be using one.
remove_unused_trees() {
    local lock
    rm -rf "$cache"/tools/*.partial
    for lock in "$cache"/tools/*.lock; do
        [[ -e $lock ]] || continue
        flock --exclusive --nonblock "$lock" rm -rf "${lock%.lock}" "$lock" || true
    done
}

# Prints the main git directory if the checkout is a linked worktree.
git_folder() {
    local folder
    [[ -f $top/.git ]] || return 0
    read -r _ folder <"$top/.git"
    printf '%s' "${folder%/worktrees/*}"
}

# Runs a command in the tools tree, with the checkout, its history, the cache and the directories
# of the named files mounted at their usual paths. The mounts end with their namespace.
enter() {
    # shellcheck disable=SC2016
    unshare --mount --propagation private bash -euc '
        tools=$1 top=$2 git=$3 cache=$4 keys=$5 out=$6 site=$7 stack=$8 inputs=$9
        shift 9
        mapfile -t inputs <<<"$inputs"
        # What a command writes into the tools tree is kept in RAM, and ends with the command.
        mount -t tmpfs tmpfs "$tools/tmp"
        mkdir "$tools"/tmp/{upper,work}
        (cd "$tools" && mount -t overlay -o lowerdir=.,upperdir=tmp/upper,workdir=tmp/work tools "$tools")
        mount --rbind /dev "$tools/dev"
        mount --rbind /sys "$tools/sys"
        mount -t proc proc "$tools/proc"
        mount -t tmpfs tmpfs "$tools/run"
        mount -t tmpfs tmpfs "$tools/tmp"
        for folder in "$top" "$git" "$cache" "$keys" "$out" "${site%/*}" "${stack%/*}" "${inputs[@]}"; do
            [[ $folder ]] || continue
            mkdir -p "$tools$folder"
            mount --rbind "$folder" "$tools$folder"
        done
        for file in resolv.conf hosts pip.conf ssl/certs/ca-certificates.crt; do
            [[ ! -e /etc/$file ]] || cp -L "/etc/$file" "$tools/etc/$file"
        done
        # A chroot would not do, because the kernel refuses user namespaces inside one.
        cd "$tools"
        pivot_root . .
        umount --lazy .
        exec env -i -C "$top" \
            PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
            HOME=/root LANG=C.UTF-8 TERM="${TERM:-dumb}" CI="${CI:-}" \
            PYTHONPYCACHEPREFIX="$cache/python" BLACK_CACHE_DIR="$cache/black" \
            SLIPWAY_CACHE="$cache" SLIPWAY_KEYS="$keys" SLIPWAY_OUT="$out" "$@"
    ' _ "$tools" "$top" "$(git_folder)" "$cache" "$keys" "$out" "$site" "$stack" "$inputs" "$@"
}

# Deletes by name, because out/ also holds prepared images and SLIPWAY_CACHE may hold other files.
delete_output() {
    local name
    if [[ $out == "$top/out" ]]; then
        rm -rf "$out"/{cache,cluster,cluster-lab,cluster-page,lab,logs,manual,serve}
    elif ! grep -qs '^  "sizes_bytes": ' "$out/manifest.json"; then
        # No build has published here, so files with these names belong to the user.
        return 0
    fi
    if [[ -e $out/SHA256SUMS ]]; then
        while read -r _ name; do
            rm -f "$out/$name"
        done <"$out/SHA256SUMS"
    fi
    rm -rf "$out"/{manifest.json,netboot,repository,SHA256SUMS}
    [[ $out != "$top/out" || ! -d $out ]] || rmdir --ignore-fail-on-non-empty "$out"
}

delete_cache() {
    [[ -d $cache ]] || return 0
    rm -rf "$cache"/{apt,archive,black,libvirt,lint,lock,mypy,packages.bin,python,stacks,steps,tools}
    rmdir --ignore-fail-on-non-empty "$cache"
}

clean() {
    local what="the build's output in $out" reply
    [[ " $* " != *" --all "* ]] || what+=" and the cache in $cache"
    if [[ -t 0 && -t 1 && " $* " != *" --yes "* ]]; then
        read -r -p "Delete $what? [y/N] " reply
        [[ $reply == [yY] || $reply == yes ]] || exit 1
    fi
    delete_output
    [[ " $* " != *" --all "* ]] || delete_cache
    [[ ! -t 1 ]] || printf 'Deleted %s.\n' "$what"
}

restore_owner() {
    [[ -z ${SUDO_UID:-} || ! -d $out ]] || chown -R "$SUDO_UID:${SUDO_GID:-0}" "$out"
}

# Passes on an option with a path, and has the path's directory mounted in the tools tree.
add_path_option() {
    local path folder
    path=$(realpath -m -- "$2")
    folder=$path
    [[ -d $path ]] || folder=${path%/*}
    [[ ! -d $folder ]] || inputs+=$folder$'\n'
    arguments+=("$1" "$path")
}

# Sets command, arguments, mirror, site, stack, inputs and out. Exits after help, the version or a
# usage error.
parse_arguments() {
    if [[ ${1-} == help ]]; then
        set -- "${@:2}" --help
    fi
    command=build mirror="" site="" stack="" inputs="" arguments=()
    case ${1-} in
    -h | --help) usage && exit 0 ;;
    "" | --*) ;;
    build | lock | outdated | why-big | docs | test | try | serve | bench | run | clean) command=$1 && shift ;;
    *) usage >&2 && fail "there is no command $1" ;;
    esac
    while (($#)); do
        # After the name of run's program, --help and --version are that program's options.
        if [[ $command != run || ${#arguments[@]} -eq 0 ]]; then
            case $1 in
            -h | --help) command_help "$command" && exit 0 ;;
            --version) print_version && exit 0 ;;
            esac
        fi
        case $1 in
        --mirror) mirror=${2:?--mirror needs a URL} && shift 2 ;;
        --mirror=*) mirror=${1#*=} && shift ;;
        --out)
            out=$(realpath -m -- "${2:?--out needs a directory}")
            shift 2
            ;;
        --out=*) set -- --out "${1#*=}" "${@:2}" ;;
        --site)
            site=$(realpath -m -- "${2:?--site needs a file}")
            arguments+=(--site "$site") && shift 2
            ;;
        --site=*) set -- --site "${1#*=}" "${@:2}" ;;
        --stack)
            # Anything but a file is passed on as the name of one of Slipway's own stacks.
            [[ ! -f ${2:?--stack needs a file} ]] || stack=$(realpath -- "$2")
            arguments+=(--stack "${stack:-$2}") && shift 2
            ;;
        --stack=*) set -- --stack "${1#*=}" "${@:2}" ;;
        --locked | --file | --zfs-modules)
            if [[ $command != run && ${2:--} != -* ]]; then
                add_path_option "$1" "$2" && shift 2
            else
                arguments+=("$1") && shift
            fi
            ;;
        --locked=* | --file=* | --zfs-modules=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;;
        --) arguments+=("${@:2}") && break ;;
        *) arguments+=("$1") && shift ;;
        esac
    done
    case $command in
    bench)
        [[ ${arguments[0]-} =~ ^(cluster|commands)$ || ${arguments[*]-} =~ ^(api|backup|firewall|storage( ceph| drbd)?|ui|serve|guests( store| failover| full-size)*|import|build( zfs)?)$ ]] ||
            fail "the benchmarks are: ./build.sh bench api, ./build.sh bench backup, ./build.sh bench build, ./build.sh bench cluster, ./build.sh bench commands, ./build.sh bench firewall, ./build.sh bench import, ./build.sh bench serve, ./build.sh bench storage, ./build.sh bench ui, and ./build.sh bench guests"
        ;;
    clean)
        [[ " ${arguments[*]-}" =~ ^(\ (--all|--yes)?)+$ ]] ||
            fail "clean accepts only --all, --yes and --out; see ./build.sh clean --help"
        ;;
    esac
}

main() {
    parse_arguments "$@"
    command -v apt-get >/dev/null || fail "this needs Debian 12 or 13"
    ((EUID == 0)) || command -v sudo >/dev/null || fail "this needs root, and sudo is not installed"
    ((EUID == 0)) || exec sudo --preserve-env=SLIPWAY_CACHE,SLIPWAY_KEYS,SLIPWAY_OUT,CI -- "$0" "$@"
    if [[ $command == clean ]]; then
        clean "${arguments[@]}"
        return
    fi
    [[ -z $site || -d ${site%/*}/ ]] || fail "the site file $site does not exist"

    mkdir -p "$cache" "$out"
    [[ -d $keys ]] || install --directory --mode=700 "$keys"
    trap restore_owner EXIT
    host_packages
    apt_settings
    tools_tree
    case $command in
    build | lock | outdated | why-big | docs) enter python3 -m image "$command" "${arguments[@]}" ;;
    test)
        if [[ " ${arguments[*]-} " == *" --stale "* ]]; then
            enter python3 -m tests.results.stale "${arguments[@]}"
        else
            enter python3 -m pytest -p tests.build --numprocesses auto --dist loadgroup \
                --durations 40 "${arguments[@]}"
        fi
        ;;
    try) enter python3 -m image try "${arguments[@]}" ;;
    serve) enter python3 -m image serve "${arguments[@]}" ;;
    bench) enter python3 -m "tests.bench.${arguments[0]}" "${arguments[@]:1}" ;;
    run) enter "${arguments[@]:?run needs a command}" ;;
    esac
}

main "$@"
