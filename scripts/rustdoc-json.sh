#!/usr/bin/env bash
# Stands in for rustdoc, and describes a library in the JSON that cargo-semver-checks reads.
# That output is unstable, so it needs RUSTC_BOOTSTRAP. If cargo saw this variable, it would compile most dependencies again.
set -euo pipefail
RUSTC_BOOTSTRAP=1 exec rustdoc "$@" --cfg tokio_unstable --cap-lints allow \
    -Z unstable-options --output-format json --document-private-items --document-hidden-items
