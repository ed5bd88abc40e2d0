#!/usr/bin/env bash
# Builds hubs and peers of another commit, and replaces them one by one by those of now while people write: `make upgrade`.
#   scripts/try-upgrade.sh COMMIT [--log-engine segment]
set -euo pipefail
cd "$(dirname "$0")/.."

if ! git rev-parse --quiet --verify "$1^{commit}" >/dev/null; then
    echo "try-upgrade: there is no commit $1; in a shallow clone, run \`git fetch --unshallow\`" >&2
    exit 1
fi

# This is release 1.0.0. Older hubs and peers cannot run beside today's.
if ! git merge-base --is-ancestor 380f5b27 "$1"; then
    echo "try-upgrade: $1 is older than 1.0.0, so all its hubs must stop for an upgrade: see docs/operators/upgrading.md" >&2
    exit 1
fi

# After `make test-long`, which builds the same, there is nothing to do.
cargo build-tests
programs=$(scripts/build-commit.sh "$1" loop-hub loop-peer)
exec "${CARGO_TARGET_DIR:-target}/debug/upgrade" --from "$programs" "${@:2}"
