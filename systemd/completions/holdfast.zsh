#compdef holdfast
# SPDX-License-Identifier: Apache-2.0
# Completion for zsh. The program says what may follow; where nothing of that fits, files are offered.
local -a offers
offers=(${(f)"$($words[1] --complete "${(@)words[2,CURRENT-1]}" 2>/dev/null | tr '\t' :)"})
_describe holdfast offers || _files
