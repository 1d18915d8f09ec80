# shellcheck shell=bash
# Bash completion for orbit. Load it with: source <(orbit completion bash)
_orbit() {
  local candidate
  COMPREPLY=()
  while IFS=$'\t' read -r candidate _; do
    COMPREPLY+=("$candidate")
    # Bash quotes special characters only in file names.
    if [[ $candidate == *[![:alnum:]_.:,=@-]* ]]; then compopt -o filenames 2>/dev/null; fi
    if [[ $candidate == */ ]]; then compopt -o nospace 2>/dev/null; fi
  done < <("${1/#\~/$HOME}" __complete "${COMP_LINE:0:COMP_POINT}" "$2" 2>/dev/null)
}
complete -F _orbit orbit
