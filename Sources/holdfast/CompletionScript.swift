// SPDX-License-Identifier: Apache-2.0
import Glibc

/// Prints a shell completion script, for installations without the files in `systemd/completions`.
/// A test keeps the scripts here identical to those files.
struct CompletionScript: Command {
  static let manual = Manual(abstract: "Prints a completion script for bash, zsh or fish.")
  private static let option = "--generate-completion-script"

  private(set) var text = ""

  func run() { put(text) }

  /// Returns nil unless the first argument is the option. The shell defaults to `loginShell`.
  static func requested(
    by words: [String], loginShell: String? = getenv("SHELL").map { String(cString: $0) }
  ) throws(UsageError) -> CompletionScript? {
    let parts = words.first?.split(separator: "=", maxSplits: 1).map(String.init) ?? []
    guard parts.first == option else { return nil }
    let arguments = Array(parts.dropFirst()) + words.dropFirst()
    guard arguments.count <= 1 else { throw UsageError("too many arguments") }
    switch arguments.first ?? loginShell?.split(separator: "/").last.map(String.init) {
    case "bash": return CompletionScript(text: bash + "\n")
    case "zsh": return CompletionScript(text: zsh + "\n")
    case "fish": return CompletionScript(text: fish + "\n")
    default: throw UsageError("\(option) needs a supported shell: bash, zsh or fish")
    }
  }

  private static let bash = #"""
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
    """#

  private static let fish = #"""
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
    """#

  /// Wrapped in a function so that it works both when autoloaded and when sourced.
  private static let zsh = #"""
    #compdef holdfast
    _holdfast() {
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
    }
    if [[ $funcstack[1] == _holdfast ]]; then _holdfast "$@"; else compdef _holdfast holdfast; fi
    """#
}
