# Run the steps of a script beside each other, and print their output one step at a time.
#
#     start NAME COMMAND [ARGUMENT...]   Start a step in the background.
#     finish NAME...                     Print each step's output, from its first line until the step ends.
#     subtotal NAME                      Add the seconds since the last subtotal to the closing table.
#
# The script ends with a table of all steps, and fails if any step failed. If it is interrupted, it ends the running
# steps and prints their output so far. Steps may use the temporary folder `$scratch`.
# shellcheck shell=bash

scratch=$(mktemp -d)
declare -A running=() # the process ID of each unfinished step
followed="" # the step whose output is being printed
summary=()
failed=()
closing_note="" # a line that follows the closing table
counted_seconds=0 # the sum of the subtotals

start() {
    local name=$1
    shift
    : >"$scratch/$name.log"
    set -m # The step gets its own process group, and does not ignore SIGINT as other background jobs do.
    (
        set +em
        TIMEFORMAT='%0R %0U %0S'
        time { (set -e; "$@") >>"$scratch/$name.log" 2>&1; }
    ) </dev/null >/dev/null 2>"$scratch/$name.time" &
    running[$name]=$!
    set +m
}

finish() {
    local name
    for name; do
        followed=$name
        echo "===== $name ====="
        tail --lines +1 --follow --sleep-interval 0.2 --pid "${running[$name]}" "$scratch/$name.log" &
        wait_for_followed_step
    done
}

subtotal() {
    local now=$SECONDS
    summary+=("$(printf '%-16s %9s %8s' "= $1" '' "$((now - counted_seconds))")")
    counted_seconds=$now
}

wait_for_followed_step() {
    local printer=$! code=0
    wait "${running[$followed]}" || code=$?
    wait "$printer" || true # An interrupt may have ended it.
    record_result "$followed" "$code"
    followed=""
}

record_result() {
    local name=$1 code=$2 wall=- user system cpu=-
    unset "running[$name]"
    if [[ $(<"$scratch/$name.time") =~ ([0-9]+)\ ([0-9]+)\ ([0-9]+)$ ]]; then # A killed step has no times.
        read -r wall user system <<<"${BASH_REMATCH[0]}"
        cpu=$((user + system))
    fi
    summary+=("$(printf '%-16s %9s %8s %12s' "$name" "$code" "$wall" "$cpu")")
    ((code == 0)) || failed+=("$name")
    echo "===== $name: exit code $code, seconds: $wall ====="
}

end_script() {
    local code=$? name
    trap '' INT TERM HUP
    for name in "${!running[@]}"; do
        kill -TERM -- "-${running[$name]}" 2>/dev/null || true # It may have ended already.
    done
    [[ -z $followed ]] || wait_for_followed_step
    finish "${!running[@]}"
    printf '\n%-16s %9s %8s %12s\n' step 'exit code' seconds 'CPU seconds'
    printf '%s\n' "${summary[@]}"
    printf '%-16s %9s %8s\n' total '' "$SECONDS"
    [[ -z $closing_note ]] || echo "$closing_note"
    rm -rf "$scratch"
    if ((${#failed[@]})); then
        echo "Failed: ${failed[*]}"
        ((code)) || code=1
    fi
    exit "$code"
}

trap end_script EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM
