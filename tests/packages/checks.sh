# Assertions for the scripts in this directory. A failed check sets `failed`.
# shellcheck shell=bash disable=SC2034
failed=0

# check LABEL COMMAND...: asserts that COMMAND succeeds, and prints its output if it does not.
check() {
    local what=$1 output
    shift
    if output=$("$@" 2>&1); then
        echo "ok: $what"
    else
        printf 'FAILED: %s\n%s\n' "$what" "$output"
        failed=1
    fi
}
is() { [ "$1" = "$2" ] || { printf 'got  %s\nwant %s\n' "$1" "$2"; return 1; }; }
has() { grep -qE -e "$2" <<< "$1" || { printf 'no /%s/ in: %s\n' "$2" "$1"; return 1; }; }

# lint_debs DIRECTORY [SOURCE_PACKAGE]: fails if lintian reports an error that has no override.
lint_debs() {
    lintian --allow-root --fail-on error "$1"/vrrpd{,-keepalived}_*.deb "${@:2}" || return
    # debhelper generates this package without overrides. vrrpd.lintian-overrides explains the tag.
    lintian --allow-root --fail-on error --suppress-tags bogus-mail-host "$1"/vrrpd-dbgsym_*.deb
}
