# SPDX-License-Identifier: Apache-2.0
# Completion for bash. The program says what may follow; where a path belongs, bash offers files.
_holdfast() {
  local words word='' offers
  # Not COMP_WORDS, which has --socket=PATH as three words.
  read -ra words <<<"${COMP_LINE:0:COMP_POINT}"
  [[ ${COMP_LINE:COMP_POINT-1:1} == ' ' ]] || { word=${words[-1]}; unset 'words[-1]'; }
  COMPREPLY=()
  case "${words[*]} $word" in
    *" --socket $word" | *" --password-file $word" | *" config check ${word#-}") compopt -o default; return ;;
  esac
  case $word in --socket=* | --password-file=*) compopt -o default; return ;; esac
  offers=$("${1/#\~\//$HOME/}" --complete "${words[@]:1}" 2>/dev/null | cut -f1)
  [[ $word == -* ]] || offers=$(grep -v '^-' <<<"$offers")
  mapfile -t COMPREPLY < <(compgen -W "$offers" -- "$word")
}
complete -F _holdfast holdfast
