//! Links the allocator's settings into the hub's program.

fn main() {
    println!("cargo::rerun-if-changed=malloc_conf.c");
    // As an object, because the linker would take nothing from an archive: jemalloc has a weak symbol of that name.
    #[cfg(feature = "jemalloc")]
    for object in cc::Build::new().file("malloc_conf.c").compile_intermediates() {
        println!("cargo::rustc-link-arg-bins={}", object.display());
    }
}
