#!/usr/bin/env bash
# Has cargo-semver-checks compare each library of a release with today's: `make api`.
#   scripts/check-api.sh COMMIT
# Left to itself, the tool would compile the dependencies of each crate separately, and ignore our Cargo.lock.
set -euo pipefail
cd "$(dirname "$0")/.."

# Cargo would skip a crate whose HTML pages are up to date, and a removed crate would leave its description behind.
current=${CARGO_TARGET_DIR:-target}/doc
rm -rf "$current"

# In the profile `dev`, both sides reuse the dependencies that clippy has checked.
RUSTDOC=$PWD/scripts/rustdoc-json.sh cargo doc --locked --workspace --lib --no-deps
released=$(PROFILE=dev scripts/build-commit.sh "$1" --api)

failed=()
for baseline in "$released"/*.json; do
    crate=$(basename "$baseline" .json)
    case $crate in loop_benches | loop_sim_tests) continue ;; esac
    echo "api: $crate" >&2
    # Without a release type, a step such as 0.3 to 0.4 would excuse every break.
    cargo semver-checks --release-type minor --baseline-rustdoc "$baseline" --current-rustdoc "$current/$crate.json" ||
        failed+=("$crate")
done

if [ ${#failed[@]} -gt 0 ]; then
    echo "api: these libraries fail the comparison with $1: ${failed[*]}" >&2
    exit 1
fi
echo "api: cargo-semver-checks finds no break since $1"
