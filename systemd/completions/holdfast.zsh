#compdef holdfast
# SPDX-License-Identifier: Apache-2.0
# Completion for zsh. The program says what may follow; where a path belongs, files are offered.
local -a offers
if compset -P '--(socket|password-file)=' || [[ $words[CURRENT-1] == --(socket|password-file) ]] ||
  [[ $words[CURRENT-2,CURRENT-1] == 'config check' && $PREFIX != -* ]]; then
  _files
  return
fi
offers=(${(f)"$(${~words[1]} --complete "${(@)words[2,CURRENT-1]}" 2>/dev/null | tr '\t' :)"})
[[ $PREFIX == -* ]] || offers=(${offers:#-*})
_describe holdfast offers
