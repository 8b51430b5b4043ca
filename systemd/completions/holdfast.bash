# SPDX-License-Identifier: Apache-2.0
# Completion for bash. The program says what may follow; where nothing of that fits, bash offers files.
_holdfast() {
  local word=${COMP_WORDS[COMP_CWORD]} offers
  offers=$("$1" --complete "${COMP_WORDS[@]:1:COMP_CWORD-1}" 2>/dev/null | cut -f1)
  mapfile -t COMPREPLY < <(compgen -W "$offers" -- "$word")
}
complete -o default -F _holdfast holdfast
