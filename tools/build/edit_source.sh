# shellcheck shell=bash
# Changes to third-party source, for scripts to source. Each ends the script when it no longer applies. Unlike a patch they
# need no context, so they fit several releases of a package.

# replace FILE OLD NEW: every occurrence of the text OLD.
replace() {
    local text
    text=$(<"$1")
    [[ $text == *"$2"* ]] || { echo "$1 does not contain: $2" >&2; exit 1; }
    printf '%s\n' "${text//"$2"/"$3"}" >"$1"
}

# delete_lines FILE TEXT...: the lines that contain each text.
delete_lines() {
    local file=$1 text kept
    for text in "${@:2}"; do
        grep -qF -- "$text" "$file" || { echo "$file does not contain: $text" >&2; exit 1; }
        kept=$(grep -vF -- "$text" "$file")
        printf '%s\n' "$kept" >"$file"
    done
}
