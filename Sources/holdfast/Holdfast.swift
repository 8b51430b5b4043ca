// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import Wording

/// The operator's command line: asks the daemon on its socket, and draws what it says.
@main
struct Holdfast: Command {
  static let version = "0.1.0"

  static let manual = Manual(
    abstract:
      "Looks after holdfastd, the daemon that keeps web sessions reachable while Redis moves.",
    discussion: """
      At 2 a.m. begin with `holdfast status`: one screen that says which master is used and why, who \
      waits, and what the last failovers cost. `holdfast doctor` says what in the deployment would \
      make the next one worse. Administration is for root, the daemon's user and the group \
      holdfast-admin.

      The daemon's socket is \(Common.defaultSocket), or what --socket or the variable \
      HOLDFAST_SOCKET says. `holdfast COMMAND --help` explains a command, --version prints the version. \
      `holdfast --generate-completion-script SHELL` prints completions for bash, zsh or fish.

      Exit status: 0 all is well, 1 it is not, 2 the daemon cannot be asked (or, from `doctor`, a \
      critical finding), 64 wrong usage.
      """,
    groups: [
      CommandGroup(
        title: "Look",
        commands: [
          Status.self, Top.self, Events.self, Failovers.self, Ping.self, Report.self,
        ]),
      CommandGroup(
        title: "Sessions", commands: [Sessions.self, Locks.self, Clients.self]),
      CommandGroup(
        title: "Check and change",
        commands: [
          Doctor.self, HandOver.self, Drill.self, Maintenance.self, Reload.self, Config.self,
        ]),
    ])

  static func main() {
    let words = Array(CommandLine.arguments.dropFirst())
    // The scripts of `systemd/completions` ask what may follow the other words.
    guard words.first != "--complete" else {
      let offers = Invocation(Array(words.dropFirst())).offers
      return put(offers.map { "\($0.word)\t\($0.help)\n" }.joined())
    }
    let invocation = Invocation(words)
    do {
      try invocation.parse().run()
    } catch let error as UsageError {
      exit(fail("\(error.text)\nSee \(invocation.name) --help.", UsageError.status).status)
    } catch {
      exit((error as? ExitCode ?? fail("\(error)", 1)).status)
    }
  }
}

/// What `--version` asks for, wherever it stands.
struct Version: Command {
  static let manual = Manual(abstract: "Prints the version.")

  func run() { put("holdfast \(Holdfast.version)\n") }
}

/// The options of every subcommand.
struct Common: Parameters {
  @Option(
    "PATH",
    help: "The daemon's socket; else the variable HOLDFAST_SOCKET, else \(Common.defaultSocket).")
  var socket: String?

  @Option(
    "PATH",
    help: """
      A file with the password that the daemon asks its clients for (listen.passwordFile); else the \
      variable HOLDFAST_PASSWORD_FILE. What asks Redis itself needs it: sessions, failover, drill, maintenance.
      """)
  var passwordFile: String?

  static let defaultSocket = "/run/holdfast/holdfast.sock"

  /// The timeout of commands that ask Redis: longer than the daemon waits for a master, so that its
  /// own error is seen.
  static let redisSeconds = 25

  var path: String {
    socket ?? getenv("HOLDFAST_SOCKET").map { String(cString: $0) } ?? Self.defaultSocket
  }

  /// The password: the first line of its file; nil where no file is named.
  func password() throws -> String? {
    let named = getenv("HOLDFAST_PASSWORD_FILE").map { String(cString: $0) }
    guard let file = passwordFile ?? named else { return nil }
    guard let handle = fopen(file, "re") else {
      throw fail("\(file): \(String(cString: strerror(errno)))", 2)
    }
    defer { fclose(handle) }
    // The file may be a pipe or a terminal, so nothing is read beyond the first line.
    var bytes: [UInt8] = []
    while bytes.count < 1 << 16, bytes.last != 0x0A || FileText.isUTF16(bytes),
      let byte = UInt8(exactly: fgetc(handle))
    {
      bytes.append(byte)
    }
    guard !bytes.isEmpty else { throw fail("\(file): is empty", 2) }
    let line = FileText.utf8(bytes).prefix { $0 != 0 && $0 != 0x0A }
    guard let password = FileText.secret(Array(line)) else {
      throw fail("\(file): is not UTF-8 text; save it as UTF-8", 2)
    }
    if let doubt = FileText.warning(aboutPassword: password) { warn("\(file) \(doubt)") }
    return password
  }

  func connect(timeoutSeconds: Int = 10) throws -> DaemonConnection {
    let password = try password()
    do {
      return try DaemonConnection(path: path, password: password, timeoutSeconds: timeoutSeconds)
    } catch {
      throw fail("\(error)", 2)
    }
  }

  /// Answers one command; an error from the daemon ends the program with status 1.
  func ask(_ words: [String], timeoutSeconds: Int = 10) throws -> RESPValue {
    try connect(timeoutSeconds: timeoutSeconds).ask(words)
  }

  /// Asks, and prints the answer as JSON, or as the text that `draw` makes of it.
  func show(
    _ words: [String], _ format: JSONFlag, _ draw: (RESPValue) -> String
  ) throws {
    let answer = try ask(words)
    if format.json { put(answer.json() + "\n") } else { holdfast.show(draw(answer)) }
  }
}

/// The option for JSON instead of text.
struct JSONFlag: Parameters {
  @Flag(help: "Print JSON, for programs.")
  var json = false
}

extension DaemonConnection {
  func ask(_ words: [String]) throws -> RESPValue {
    let answer: RESPValue
    do { answer = try command(words) } catch { throw fail("\(error)", 2) }
    if case .error(let text) = answer {
      throw fail(text.hasPrefix("NOAUTH") ? "\(text) Give --password-file." : text, 1)
    }
    return answer
  }
}

/// Writes the reason to standard error, and returns the error to throw.
func fail(_ reason: String, _ status: Int32) -> ExitCode {
  warn(reason)
  return ExitCode(status)
}

/// Writes a message to standard error.
func warn(_ message: String) {
  let bytes = Array("holdfast: \(cleanLines(message))\n".utf8)
  _ = write(STDERR_FILENO, bytes, bytes.count)
}

/// Writes a text to standard output as it is.
func put(_ text: String) {
  var bytes = Array(text.utf8)[...]
  while !bytes.isEmpty {
    let count = bytes.withUnsafeBytes { write(STDOUT_FILENO, $0.baseAddress, $0.count) }
    guard count > 0 else { return }
    bytes = bytes.dropFirst(count)
  }
}
