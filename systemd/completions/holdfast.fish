# SPDX-License-Identifier: Apache-2.0
# Completion for fish. The program says what may follow; a word with a slash is a file.
complete -c holdfast -f -a '(holdfast --complete (commandline -opc)[2..] 2>/dev/null)'
complete -c holdfast -F -n 'string match -q "*/*" -- (commandline -ct)'
