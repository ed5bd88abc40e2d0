# The disk in the forms that virtual machines take. Sourced by vm/build.
# shellcheck shell=bash

# For real disks and for clouds, which have their own idea of a disk's size: no larger than it must be.
make_raw() {
    cp --sparse=always "$WORK/disk.raw" "$NAME.raw"
    # What there is has been squashed already, and the rest is empty. More clouds take this form than any other.
    gzip --keep --force --no-name --fast "$NAME.raw"
    result "$(mib "$(size_of "$NAME.raw.gz")") as $(basename "$NAME").raw.gz"
}

make_qcow2() {
    qemu-img convert -f raw -O qcow2 -c -o compression_type=zlib,lazy_refcounts=off "$WORK/large.raw" "$NAME.qcow2"
    result "$(mib "$(size_of "$NAME.qcow2")")"
}

# write_vmdk SUBFORMAT FILE
write_vmdk() {
    local subformat=$1 file=$2 said=$WORK/descriptor
    qemu-img convert -f raw -O vmdk -o "subformat=$subformat,adapter_type=lsilogic" "$WORK/large.raw" "$file"
    # qemu-img draws the content id by lot, and writes it without leading zeros. The description is the text in sectors 1 to 20.
    dd if="$file" bs=512 skip=1 count=20 status=none | tr -d '\0' | sed 's/^CID=.*/CID=10095ee7/' >"$said"
    grep -qx 'CID=10095ee7' "$said" || fail "the vmdk has no description where it should be"
    truncate --size=$((20 * 512)) "$said"
    dd if="$said" of="$file" bs=512 seek=1 conv=notrunc status=none
}

# A machine runs on this file, so it must be writable. A streamOptimized disk can only be imported.
make_vmdk() {
    write_vmdk monolithicSparse "$NAME.vmdk"
    result "$(mib "$(size_of "$NAME.vmdk")")"
}

make_vhdx() {
    qemu-img convert -f raw -O vhdx -o subformat=dynamic,block_size=1M "$WORK/large.raw" "$NAME.vhdx"
    "$VM/lib/vhdx" "$NAME.vhdx"
    result "$(mib "$(on_disk "$NAME.vhdx")") on disk"
}

# An OVA is a tar with the description first.
make_ova() {
    local dir=$WORK/ova base
    base=$(basename "$NAME")
    mkdir -p "$dir"
    write_vmdk streamOptimized "$dir/$base.vmdk"
    sed -e "s/@NAME@/$base/g" -e "s/@VMDK_BYTES@/$(size_of "$dir/$base.vmdk")/" \
        -e "s/@DISK_BYTES@/$(size_of "$WORK/large.raw")/" -e "s/@VERSION@/$VERSION/" "$VM/ovf/template.ovf" >"$dir/$base.ovf"
    "$VM/ovf/check" "$dir/$base.ovf"
    tar --create --format=ustar --owner=0 --group=0 --numeric-owner --mode=644 --mtime="@$SOURCE_DATE_EPOCH" \
        --file="$NAME.ova" --directory="$dir" "$base.ovf" "$base.vmdk"
    rm -r "$dir"
    result "$(mib "$(size_of "$NAME.ova")")"
}

# What running machines fetch, and the description that `vm/sign` signs.
make_update() {
    local from part file
    describe_self >"$NAME.update"
    for from in "$WORK/root.sqfs" "$WORK/boot/vmlinuz" "$WORK/boot/initrd"; do
        part=$(basename "$from" .sqfs)
        file=$NAME-$SERIAL.$part
        cp "$from" "$file"
        printf '%s = { bytes = %d, sha256 = "%s" }\n' "$part" "$(size_of "$file")" "$(sha256sum "$file" | cut -d' ' -f1)" >>"$NAME.update"
    done
    result "to be signed: vm/sign KEY $(basename "$NAME").update"
}
