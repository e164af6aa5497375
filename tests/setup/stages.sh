# shellcheck shell=bash
# Runs commands as named stages, and records the result and the time of each.

results=() details=() notes=() failed_stages=0 summary_file=/dev/null
# A test runner handles the signal itself, after which bash would start the next stage.
trap 'exit 130' INT

# stage NAME COMMAND...: runs a stage whose failure does not stop the later ones.
stage() {
    local started=$SECONDS result=passed
    printf '\n== %s (at %s s)\n' "$1" "$started"
    "${@:2}" || result=FAILED failed_stages=$((failed_stages + 1))
    results+=("$(printf '%s %5d s  %s' $result $((SECONDS - started)) "$1")")
}

# required_stage NAME COMMAND...: runs a stage whose failure ends the script.
required_stage() {
    local failed_before=$failed_stages
    stage "$@"
    if [ "$failed_stages" -gt "$failed_before" ]; then
        notes+=("The stages after \"$1\" did not run.")
        # The command in the background may be an installation, which must not be interrupted.
        [ -z "${background_pid:-}" ] || wait_for_background || true
        summarize || exit
    fi
}

# in_background COMMAND...: starts a command, whose output and exit status `wait_for_background` passes on.
in_background() {
    background_log=$(mktemp)
    # Bash would make it ignore SIGINT.
    env --default-signal=INT "$@" > "$background_log" 2>&1 &
    background_pid=$!
}

wait_for_background() {
    local status=0
    wait "$background_pid" || status=$?
    background_pid=
    cat "$background_log"
    rm "$background_log"
    return "$status"
}

# save_summary_in FILE: also empties the file, so that an interrupted run does not leave the previous result there.
save_summary_in() {
    summary_file=$1
    mkdir -p "${summary_file%/*}"
    : > "$summary_file"
}

# Prints the lines in `details`, the result of each stage and the lines in `notes`. Fails if a stage has failed.
summarize() {
    local heading="== Summary of $0: $failed_stages of ${#results[@]} stages failed, in $SECONDS s"
    printf '%s\n' "" "$heading" "${details[@]}" "${results[@]}" "${notes[@]}" | tee "$summary_file"
    [ "$failed_stages" -eq 0 ]
}
