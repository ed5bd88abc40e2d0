#!/usr/bin/env bash
# Builds the programs of another commit, and prints the folder that contains them.
#   scripts/build-commit.sh COMMIT [PACKAGE...]    without packages: all programs
#   PROFILE=release scripts/build-commit.sh ...    optimised, for measurements
set -euo pipefail
cd "$(dirname "$0")/.."

commit=$(git rev-parse --verify "$1^{commit}")
shift
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
profile=${PROFILE:-test}
case $profile in dev | test) out=debug ;; *) out=$profile ;; esac
programs=$target/commits/$commit-$profile$(printf -- '+%s' "${@:-all}")

if [ ! -d "$programs" ]; then
    echo "build-commit: building ${commit:0:8}" >&2
    # Cargo identifies packages by name, version and path in the workspace. In the usual target folder it would mistake
    # this build for one of today's sources, and `make run` would start old programs.
    folder=$target/commits/building
    rm -rf "$folder"
    mkdir -p "$target/$out" "$folder/tree" "$folder/built/$out" "$folder/programs"
    git archive "$commit" | tar --extract --directory "$folder/tree"
    # Links to the third-party crates that are already compiled save minutes.
    (cd "$target/$out" && find . -mindepth 2 -maxdepth 2 ! -path './incremental/*' ! -name '*loop[-_]*' ! -name '*workspace[-_]hack*' \
        -exec cp --archive --link --parents --target-directory "$folder/built/$out" {} +)
    # Cargo reads its settings where it is started, and reuses these crates only with the same settings.
    # Only a build for measurements needs the commit's own profile.
    sed -n '/^\[profile\.dev\]/,/^\[profile\.sim\]/p' Cargo.toml | sed '$d' >"$folder/profile.toml"
    CARGO_INCREMENTAL=0 cargo build "${@/#/--package=}" --bins --config "$folder/profile.toml" --locked --profile "$profile" \
        --manifest-path "$folder/tree/Cargo.toml" --target-dir "$folder/built" >&2
    (cd "$folder/built" && find "$out" -maxdepth 1 -type f -executable -exec mv --target-directory "$folder/programs" {} +)
    mv "$folder/programs" "$programs"
    rm -rf "$folder"
fi
echo "$programs"
