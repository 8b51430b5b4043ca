// SPDX-License-Identifier: Apache-2.0

/// One host's files, and the script that installs them there. The script sets the owners, because
/// their users may not exist where the files are generated.
struct HostBundle {
  enum Role {
    case server(address: String)
    case app
  }

  /// Who may read an installed file, as options of install(1).
  enum Access: String {
    case redis = "-o redis -g redis -m 640"
    case daemon = "-g holdfastd -m 640"
    case everyone = "-m 644"
  }

  let role: Role
  var units: [String] = []
  var dataDirectories: [String] = []
  var files: [(path: String, access: Access, text: String)] = []

  mutating func add(_ path: String, _ access: Access, _ text: String) {
    files.append((path, access, text))
  }

  func output(in directory: String) -> [OutputFile] {
    files.map { OutputFile(path: directory + $0.path, text: $0.text) }
      + [OutputFile(path: "\(directory)/install", text: script, isExecutable: true)]
  }

  private var script: String {
    let list = units.joined(separator: " ")
    let copies =
      dataDirectories.map { "install -d -o redis -g redis -m 750 \($0)" }
      + files.map { "put \($0.path) \($0.access.rawValue)" }
    return #"""
      #!/bin/sh
      # Installs the files beside this script, and starts the services that use them.
      set -eu
      cd "$(dirname "$0")"

      fail() {
        echo "$0: $* Nothing was changed." >&2
        exit 1
      }

      # Whether a file is absent, or as its package left it.
      is_unused() {
        [ -e "$1" ] || return 0
        case $1 in
          # A sentinel rewrites its file when it starts.
          */sentinel.conf) [ "$(grep '^sentinel monitor' "$1")" = 'sentinel monitor mymaster 127.0.0.1 6379 2' ] ;;
          */holdfastd.yaml) ! grep -Eqv '^ *(#.*|[a-zA-Z]+:)?$' "$1" ;;
          *) dpkg-query -W -f '${Conffiles}\n' | grep -qF "$1 $(md5sum <"$1" | cut -c 1-32)" ;;
        esac
      }

      put() { install -D --backup=numbered ".$1" "$@"; }

      [ $# = 0 ] || fail "This script takes no arguments."
      [ "$(id -u)" = 0 ] || fail "Run this script as root."
      [ -x /usr/bin/holdfast ] || fail "Install the holdfast package first."
      for unit in \#(list); do
        systemctl cat "$unit" >/dev/null 2>&1 || fail "The unit $unit is missing. Install its package first."
      done
      for file in \#(files.map(\.path).joined(separator: " \\\n  ")); do
        [ -f ".$file" ] || fail "$PWD$file is missing. Copy the whole directory."
        is_unused "$file" || fail "$file is already configured. To replace it, move it away first."
      done
      \#(preparation)

      \#(copies.joined(separator: "\n"))

      systemctl daemon-reload
      systemctl --quiet enable \#(list)
      \#(start)
      echo "Installed. Starting \#(list)."

      """#
  }

  private var preparation: String {
    guard case .server(let address) = role else {
      return "systemctl --quiet stop holdfastd.service"
    }
    return """
      hostname -I | tr ' ' '\\n' | grep -qxF \(address) || fail "These files are for the host \(address)."
      is_unused /etc/redis/redis.conf || fail "This host's Redis is already configured. Use a new host."
      # The new node would discard the keys of the package's Redis. An empty snapshot is smaller than this.
      if timeout 10 redis-cli INFO keyspace 2>/dev/null | grep -q '^db' \\
        || [ -n "$(find /var/lib/redis -type f -size +100c)" ]; then
        fail "This host's Redis has data. Stop it, and move the contents of /var/lib/redis away."
      fi

      # The packages have started their servers, which could overwrite the new files.
      systemctl --quiet disable --now redis-server
      systemctl stop \(units.joined(separator: " "))
      """
  }

  private var start: String {
    let list = units.joined(separator: " ")
    guard case .server = role else { return "systemctl start \(list)" }
    return "# A master's guard may wait for the other hosts.\nsystemctl start --no-block \(list)"
  }
}
