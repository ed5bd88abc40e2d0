#!/usr/bin/env bash
# Installs what the tests need and is missing, on Debian. Quick when nothing is. Needs root or sudo only to install.
#   scripts/install-tools.sh         everything that the tests and linters use
#   scripts/install-tools.sh short   only what `make test` uses
#   scripts/install-tools.sh runner  only a C compiler and nextest, for `make simulations`
#   scripts/install-tools.sh build   only what a build needs (a C compiler and make, for SQLite and jemalloc)
#   scripts/install-tools.sh projection  that and MariaDB, for `make run PROJECTION=yes`
#   scripts/install-tools.sh dist    that and what `make dist` uses; with `arm64` after it, also to cross-compile
#   scripts/install-tools.sh dist-test  only what `make dist-test` uses; with `arm64` after it, to emulate
#   scripts/install-tools.sh verify  everything and what `make verify` uses
#   scripts/install-tools.sh browsers  everything, Firefox and WebKit
#   scripts/install-tools.sh homes   everything, and the NAT of `make homes`
#   scripts/install-tools.sh screenshot  everything, and a font for emoji
#   scripts/install-tools.sh performance  only what `make performance` uses
#   scripts/install-tools.sh vm      only what `make vm` and `make vm-test` use
set -euo pipefail
cd "$(dirname "$0")/.."
wanted=${1:-test} foreign=${2:-}

say() { printf 'install-tools: %s\n' "$*" >&2; }
fail() { say "$*"; exit 1; }
have() { command -v "$1" >/dev/null 2>&1; }

# Cargo puts its binaries where a fresh shell may not look yet.
export PATH="$PATH:${CARGO_HOME:-$HOME/.cargo}/bin"

case $wanted in
build | projection | dist | dist-test | runner | short | test | verify | browsers | homes | screenshot | performance | vm) ;;
*) fail "unknown argument '$wanted' (build, projection, dist, dist-test, runner, short, test, verify, browsers, homes, screenshot, performance or vm)" ;;
esac
[ "${foreign:-arm64}" = arm64 ] || fail "cannot cross-compile for '$foreign': use ARCH=arm64, or leave it out for this machine's"
have cargo || fail "cargo is missing: install Rust (https://rustup.rs), stable 1.100 or newer, then run this again"

missing=()
need() { have "$1" || missing+=("$2"); }
# Debian's own Node.js is too old.
need_node() {
    node --eval 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' 2>/dev/null ||
        fail "Node.js is missing or too old: install version 26 or newer (https://nodejs.org), then run this again"
}
need cc gcc
need ar binutils
need make make
if [ ! -e /usr/include/stdlib.h ]; then missing+=(libc6-dev); fi
need_for_short_suite() {
    need python3 python3
    python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
    need openssl openssl
    need pgrep procps
    # There are other programs called pebble.
    need pebble-challtestsrv pebble
    need_node
    need chromium chromium
    # A server's programs are where a user's PATH may not look.
    if [ ! -x /usr/sbin/mariadbd ]; then need mariadbd mariadb-server; fi
    need mariadb-dump mariadb-client
    # People compress dumps with these.
    need bzip2 bzip2
    need xz xz-utils
    need zip zip
    need zstd zstd
    need php php-cli
    if ! php -r 'exit(extension_loaded("mysqli") ? 0 : 1);' 2>/dev/null; then missing+=(php-mysql); fi
    compgen -G '/usr/sbin/php-fpm*' >/dev/null || missing+=(php-fpm)
}
if [ "$wanted" = dist ] || [ "$wanted" = runner ]; then need python3 python3; fi
if [ -n "$foreign" ]; then
    need aarch64-linux-gnu-gcc gcc-aarch64-linux-gnu
    if [ ! -e /usr/aarch64-linux-gnu/include/stdlib.h ]; then missing+=(libc6-dev-arm64-cross); fi
    need qemu-aarch64 qemu-user
    if [ "$wanted" = dist-test ]; then need curl curl; need jq jq; fi
elif [ "$wanted" = projection ]; then
    # These packages have the programs without a system service.
    if [ ! -x /usr/sbin/mariadbd ]; then need mariadbd mariadb-server-core; fi
    need mariadb mariadb-client-core
elif [ "$wanted" = performance ]; then
    if [ ! -e /usr/lib/nginx/modules/ngx_nchan_module.so ]; then missing+=(libnginx-mod-nchan); fi
    if [ ! -x /usr/sbin/nginx ]; then need nginx nginx; fi
    need_node
    need gnuplot gnuplot-nox
elif [ "$wanted" = dist-test ]; then
    need mmdebstrap mmdebstrap
    need systemd-nspawn systemd-container
    need_node
    need pgrep procps
    if [ ! -e /usr/share/keyrings/debian-archive-keyring.gpg ]; then missing+=(debian-archive-keyring); fi
elif [ "$wanted" = vm ]; then
    need mmdebstrap mmdebstrap
    need mcopy mtools
    if [ ! -x /usr/sbin/mkfs.vfat ]; then need mkfs.vfat dosfstools; fi
    if [ ! -x /usr/sbin/sfdisk ]; then need sfdisk fdisk; fi
    if [ ! -x /usr/sbin/mke2fs ]; then need mke2fs e2fsprogs; fi
    need mksquashfs squashfs-tools
    need grub-mkimage grub-common
    if [ ! -e /usr/lib/grub/i386-pc/boot.img ]; then missing+=(grub-pc-bin); fi
    need qemu-img qemu-utils
    need xmllint libxml2-utils
    need openssl openssl
    need python3 python3
    if [ ! -e /usr/share/keyrings/debian-archive-keyring.gpg ]; then missing+=(debian-archive-keyring); fi
elif [ "$wanted" = short ]; then
    need_for_short_suite
elif [ "$wanted" != build ] && [ "$wanted" != dist ] && [ "$wanted" != runner ]; then
    need_for_short_suite
    if [ "$wanted" = verify ]; then need lintian lintian; fi
    if [ "$wanted" = homes ] && [ ! -x /usr/sbin/nft ]; then need nft nftables; fi
    if [ "$wanted" = screenshot ] && [ ! -e /usr/share/fonts/truetype/noto/NotoColorEmoji.ttf ]; then
        missing+=(fonts-noto-color-emoji)
    fi
    if [ "$wanted" = browsers ]; then
        need firefox-esr firefox-esr
        need WebKitWebDriver webkit2gtk-driver
        need xvfb-run xvfb
        need xauth xauth
    fi
    # What vm/check and deb/check look with.
    need shellcheck shellcheck
    need xmllint libxml2-utils
    need systemd-analyze systemd
    need prometheus prometheus
    if [ ! -x /usr/sbin/ip ]; then need ip iproute2; fi
    # The commands and proxy recipes of the guides.
    need curl curl
    need caddy caddy
    need tinyproxy tinyproxy-bin
    need openssl openssl
    if [ ! -x /usr/sbin/nginx ]; then need nginx nginx; fi
    if [ ! -x /usr/sbin/apache2 ]; then need apache2 apache2-bin; fi
fi

if [ ${#missing[@]} -gt 0 ]; then
    have apt-get || fail "missing: ${missing[*]} (named as on Debian); install them and run this again"
    if [ "$(id -u)" = 0 ]; then
        as_root=()
    elif have sudo && { sudo -n true 2>/dev/null || [ -t 0 ]; }; then
        as_root=(sudo)
    else
        fail "missing: ${missing[*]}; run as root: apt-get install ${missing[*]}"
    fi
    say "installing ${missing[*]}"
    # Something else may be installing at the moment, as machines do by themselves.
    waits=(-o DPkg::Lock::Timeout=300)
    "${as_root[@]}" apt-get update -qq
    # A policy of 101 keeps Debian from starting services: tests start their own servers on their own folders.
    policy=/usr/sbin/policy-rc.d
    if [ ! -e $policy ]; then
        "${as_root[@]}" sh -c "printf '#!/bin/sh\nexit 101\n' >$policy && chmod 755 $policy"
        trap '"${as_root[@]}" rm -f $policy' EXIT
    fi
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get "${waits[@]}" install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
fi

cargo_tool() {
    have "$1" && return
    say "building $1 $2 (once; takes some minutes)"
    cargo install --locked --quiet "$1" --version "$2"
}
arm=aarch64-unknown-linux-gnu
if [ "$wanted $foreign" = "dist arm64" ] && [ ! -d "$(rustc --print target-libdir --target $arm)" ]; then
    rustup target add $arm || fail "Rust lacks the target $arm: put a toolchain that has it first on PATH"
fi
case $wanted in
build | projection | dist-test | performance | vm) exit 0 ;;
runner) cargo_tool cargo-nextest '^0.9'; exit 0 ;;
# It runs for a second: to optimise it would take longer.
dist) CARGO_PROFILE_RELEASE_OPT_LEVEL=0 cargo_tool cargo-cyclonedx '^0.5'; exit 0 ;;
esac

# The lockfile's packages are there exactly when npm's own record of them is newer than the lockfile.
npm_packages() {
    if [ ! "$1/node_modules/.package-lock.json" -nt "$1/package-lock.json" ]; then
        say "fetching $2"
        npm ci --prefix "$1" --ignore-scripts --no-audit --no-fund --silent
        touch "$1/node_modules/.package-lock.json"
    fi
}

# Installs lists of packages into an environment of our own: python_packages DESCRIPTION NAME LIST...
# A finished installation leaves a copy of its lists under NAME, so that another clone can use it.
python_packages() {
    local python=${CARGO_TARGET_DIR:-target}/python lists=("${@:3}")
    if cat "${lists[@]}" | cmp --silent - "$python/ready-$2"; then return; fi
    say "fetching $1"
    if [ ! -x "$python/bin/pip" ]; then python3 -m venv --clear "$python"; fi
    "$python/bin/pip" install --quiet --disable-pip-version-check --no-compile --only-binary :all: "${lists[@]/#/-r}"
    cat "${lists[@]}" >"$python/ready-$2"
}

cargo_tool cargo-nextest '^0.9'
python_packages "a mail server" short sim-tests/e2e/tests/sink/requirements.txt
npm_packages sim-tests/e2e/browser "the browser driver"
npm_packages sim-tests/e2e/realtime "Socket.IO clients of all generations"
if [ "$wanted" = short ]; then exit 0; fi

if ! cargo clippy --version >/dev/null 2>&1 || ! cargo fmt --version >/dev/null 2>&1; then rustup component add clippy rustfmt; fi
if [ "$wanted" = verify ]; then CARGO_PROFILE_RELEASE_OPT_LEVEL=0 CARGO_PROFILE_RELEASE_LTO=false cargo_tool cargo-deny '^0.20'; fi

npm_packages scripts/linters "ESLint, TypeScript and a generator of clients"
python_packages "gRPC and Socket.IO for Python, buf, ruff and mypy" long \
    proto/examples/python/requirements.txt sim-tests/e2e/realtime/requirements.txt proto/requirements.txt scripts/linters/requirements.txt
