# shellcheck shell=bash
# Boots fresh Debian systems in folders, and runs commands on them. deb/try and deb/try-upgrade source this file.

NAME=hub1.example FORUM=ajps_try
: "${MIRROR:=http://deb.debian.org/debian}" "${SUITE:=bookworm}"

say() { printf '%s: %s\n' "$0" "$*"; }
fail() { say "$*" >&2; exit 1; }

[ "$(id -u)" = 0 ] || fail "needs root: sudo $0"

WORK=$(mktemp -d)
machines=()
# This is the first process of the machine on which `on` runs commands.
inside=''

tidy() {
    local code=$?
    if [ $code != 0 ] && [ -n "$inside" ]; then
        on journalctl --no-pager --boot --unit 'loop-*' | tail -n 60 >&2 || true
    elif [ $code != 0 ]; then
        tail -n 20 "$WORK"/*.log >&2 || true
    fi
    for machine in "${machines[@]}"; do
        # The end of a machine's first process ends all its others, and releases what it has mounted.
        kill -KILL "$(pgrep --parent "$machine" || echo "$machine")" 2>/dev/null || true
        wait "$machine" 2>/dev/null || true
    done
    rm -rf "$WORK"
}
trap tidy EXIT

# Runs a command on the machine, as root there.
on() {
    nsenter --target "$inside" --all env --ignore-environment HOME=/root LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive \
        PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@"
}

# Repeats a command until it succeeds: soon WHAT COMMAND…
soon() {
    local what=$1 until=$((SECONDS + 60))
    shift
    until "$@" >"$WORK/soon.log" 2>&1; do
        [ $SECONDS -lt $until ] || fail "not within a minute: $what: $(tail -n 5 "$WORK/soon.log")"
        sleep 0.3
    done
}

is_up() {
    inside=$(pgrep --parent "${machines[-1]}") || return 1
    [[ $(on systemctl is-system-running) =~ ^(running|degraded)$ ]]
}

# Boots a fresh Debian, on which `on` runs commands from then on: boot FOLDER NETWORK
boot() {
    local debian=target/debian-$SUITE.tar
    if [ ! -e "$debian" ]; then
        say "fetching Debian $SUITE (once)"
        mkdir -p target
        mmdebstrap --mode=root --variant=apt --include=init,ca-certificates,curl --aptopt='APT::Install-Recommends "false"' \
            --dpkgopt=force-unsafe-io --format=tar "$SUITE" "$debian.new" "deb $MIRROR $SUITE main" >"$WORK/debian.log" 2>&1
        mv "$debian.new" "$debian"
    fi

    mkdir -p "$1"
    tar --extract --file "$debian" --directory "$1" --numeric-owner --exclude='./dev/*'
    echo "127.0.0.1 localhost $NAME" >"$1/etc/hosts"
    systemd-nspawn --quiet --directory="$1" --machine="loop-try-$$-${#machines[@]}" --boot "$2" --register=no --keep-unit \
        --console=pipe </dev/null >>"$WORK/boot.log" 2>&1 &
    machines+=($!)
    soon "Debian has booted" is_up
}

# Copies the newest packages of hub and peer from one folder into another: copy_packages FROM TO
copy_packages() {
    local name package
    for name in loop-hub loop-peer; do
        package=$(find "$1" -maxdepth 1 -name "${name}_*_$(dpkg --print-architecture).deb" | sort -V | tail -1)
        [ -n "$package" ] || fail "there is no package $name in $1: make dist"
        install -D -m 644 --target-directory "$2" "$package"
    done
}

# Installs packages whose paths are relative to the machine's /srv.
install_packages() { on sh -c "cd /srv && apt-get install --yes --quiet $*" >"$WORK/apt.log" 2>&1 || fail "$(cat "$WORK/apt.log")"; }

# Prints the first join code in a text.
code_in() { grep -m 1 -oE '[^ ]+/([0-9A-Z]{5}-){9}[0-9A-Z]{5}' <<<"$1" || fail "there is no join code: $1"; }

# No authority gives the machine a certificate, which `hubctl status` calls a problem. So this asks only whether the hub serves.
hub_serves() { on curl --silent --fail --output /dev/null http://127.0.0.1:9180/readyz; }

# Sends one of AtomJump's requests, as a browser that knows the hub's certificate: ask SCRIPT QUERY
ask() {
    on curl --silent --show-error --fail --max-time 10 --cacert /var/lib/loop-hub/certificate/fullchain.pem \
        "https://$NAME/$1?callback=said&passcode=$FORUM&$2"
}

# Gives `write` and `shows` a visitor's session.
begin_session() { session=$(ask search-chat.php records=25 | sed -n 's/.*"ses":"\([^"]*\)".*/\1/p'); }

# Succeeds if the forum has a message with this text.
shows() { ask search-chat.php "records=25&ses=$session" | grep -F "$1"; }

# Posts a message, and waits until the forum shows it.
write() {
    local written
    written=$(ask index.php "action=ssshout&remoteapp=true&ses=$session&cs=21633478&typing=off&msg_id=1&message=${1// /+}")
    [[ $written == *'"sid":'* ]] || fail "no message is taken: $written"
    soon "the message is shown" shows "$1"
}

# Succeeds if a line of the peer's status matches a pattern.
peer_says() { on runuser -u loop-peer -- loop-peer --config /etc/loop-peer/peer.toml status | grep -E "$1"; }

check_no_crash() {
    local name restarts
    for name in loop-hub loop-peer; do
        restarts=$(on systemctl show --property NRestarts --value $name)
        [ "$restarts" = 0 ] || fail "$name has crashed $restarts times"
    done
}
