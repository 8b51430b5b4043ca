# SPDX-License-Identifier: Apache-2.0
# Completion for fish. The program says what may follow; where a path belongs, files are offered.
function __holdfast_wants_path
    string match -qr -- ' (--(socket|password-file)[ =]|config check (?!-))\S*$' (commandline -cp)
end
function __holdfast_offers
    set -l offers (holdfast --complete (commandline -opc)[2..] 2>/dev/null)
    string match -q -- '-*' (commandline -ct); or set offers (string match -v -- '-*' $offers)
    string join \n -- $offers
end
complete -c holdfast -n 'not __holdfast_wants_path' -f -a '(__holdfast_offers)'
complete -c holdfast -n __holdfast_wants_path -F
