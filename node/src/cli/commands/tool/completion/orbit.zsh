#compdef orbit
# Zsh completion for orbit. Load it with: source <(orbit completion zsh)
_orbit() {
  local line value
  local -a values directories
  for line in ${(f)"$(${~words[1]} __complete "${words[1,CURRENT-1]} $QIPREFIX$PREFIX" 2>/dev/null)"}; do
    value=${${line%%$'\t'*}//:/\\:}
    if [[ $line == *$'\t'* ]]; then
      values+=("$value:${line#*$'\t'}")
    elif [[ $value == */ ]]; then
      directories+=("$value")
    else
      values+=("$value")
    fi
  done
  _describe value values -- directories -S ''
}

# True when this file is autoloaded from fpath.
if [[ $funcstack[1] == _orbit ]]; then
  _orbit "$@"
else
  compdef _orbit orbit
fi
