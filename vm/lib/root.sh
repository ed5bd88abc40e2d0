# The root file system: Debian's packages, the programs, the settings of vm/root; then squashed. Sourced by vm/build.
# shellcheck shell=bash

# A tar of the root; kernel, initial file system and boot loaders beside it.
make_root() {
    local packages suite=bookworm
    # Each variant has what is in the small one.
    packages=$(sed -e 's/#.*//' -e '/^[[:space:]]*$/d' "$VM/small/packages" "$VM/$VARIANT/packages" | LC_ALL=C sort -u | paste -sd,)
    mkdir -p "$WORK/boot" "$WORK/doc"
    cp "$VM/../LICENSE" "$WORK/doc/copyright"
    if [ -n "$LICENSES" ]; then cp "$LICENSES" "$WORK/doc/third-party-licenses.txt"; fi
    {
        describe_self
        if [ -n "$KEY" ]; then printf 'key = "%s"\nupdates = "%s"\n' "$KEY" "$UPDATES"; fi
    } >"$WORK/image"
    # The initial file system is made once, when all that belongs into it is there.
    INITRD=No mmdebstrap --variant=essential --format=tar --skip=cleanup/apt --include="$packages" \
        --aptopt='APT::Install-Recommends "false"' \
        --dpkgopt=force-unsafe-io \
        --dpkgopt='path-exclude=/usr/share/man/*' \
        --dpkgopt='path-exclude=/usr/share/locale/*' \
        --dpkgopt='path-exclude=/usr/share/doc/*' \
        --dpkgopt='path-include=/usr/share/doc/*/copyright' \
        --customize-hook="$VM/lib/customize \"\$1\" '$WORK' '$PEER' '$CONSOLE' '$VARIANT'" \
        "$suite" "$WORK/root.tar" \
        "deb $MIRROR $suite main" "deb $MIRROR $suite-updates main" "deb $SECURITY_MIRROR $suite-security main"
    result "$(mib "$(size_of "$WORK/root.tar")"), $(wc -l <"$WORK/manifest") packages"
}

squash_root() {
    # Most of what a machine does while it starts is to unpack this. xz would save some megabytes, and takes many times as long; small
    # files lie together in blocks, of which the kernel keeps three.
    # It takes its times from the environment or from its options, not from both.
    env --unset=SOURCE_DATE_EPOCH mksquashfs - "$WORK/root.sqfs" -tar -comp zstd -b 256K -no-progress -noappend \
        -mkfs-time "$SOURCE_DATE_EPOCH" -all-time "$SOURCE_DATE_EPOCH" <"$WORK/root.tar"
    local size
    size=$(size_of "$WORK/root.sqfs")
    [ "$size" -le $((ROOT_MIB << 20)) ] || fail "the root has $(mib "$size"), more than its slot of $ROOT_MIB MiB"
    rm "$WORK/root.tar"
    result "$(mib "$size")"
}
