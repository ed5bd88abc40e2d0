/*
 * jemalloc's settings for the hub's program; the variable MALLOC_CONF overrides them. Rust cannot export a symbol without unsafe code.
 *
 * Freed pages go back to the system within a second, and threads keep little for themselves. A busy hub takes a sixth less than with
 * the defaults.
 */
const char *malloc_conf = "dirty_decay_ms:1000,narenas:2,tcache_max:4096";
