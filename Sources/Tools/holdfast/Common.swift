// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Glibc
import RESP
import Wording

/// The options that say how to reach the daemon.
struct Common: ParsableArguments {
  static let optionNames = ["--socket", "--password-file"]
  static let defaultSocket = "/run/holdfast/holdfast.sock"

  /// The timeout for commands that reach Redis. It exceeds the time that the daemon waits for a
  /// master, so the user sees the daemon's own error.
  static let redisSeconds = 25

  @Option(
    help: ArgumentHelp(
      "The daemon's socket. (default: $HOLDFAST_SOCKET, or \(Common.defaultSocket))",
      valueName: "path"), completion: .file())
  var socket: String?

  @Option(
    help: ArgumentHelp(
      """
      A file with the socket's password, if listen.passwordFile is set. Required for sessions, \
      switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)
      """, valueName: "path"), completion: .file())
  var passwordFile: String?

  var path: String {
    socket ?? getenv("HOLDFAST_SOCKET").map { String(cString: $0) } ?? Self.defaultSocket
  }

  /// The first line of the password file, or nil if no file is named.
  func password() throws -> String? {
    let named = getenv("HOLDFAST_PASSWORD_FILE").map { String(cString: $0) }
    guard let file = passwordFile ?? named else { return nil }
    guard let handle = fopen(file, "re") else {
      let reason = String(cString: strerror(errno))
      throw Failure.unreachable("Cannot read the password file \(file): \(reason).")
    }
    defer { fclose(handle) }
    // The file may be a pipe or a terminal, so nothing is read beyond the first line.
    var bytes: [UInt8] = []
    while bytes.count < 1 << 16, bytes.last != 0x0A || FileText.isUTF16(bytes),
      let byte = UInt8(exactly: fgetc(handle))
    {
      bytes.append(byte)
    }
    guard !bytes.isEmpty else { throw Failure.unreachable("The password file \(file) is empty.") }
    guard let text = FileText.secret(bytes) else {
      throw Failure.unreachable("The password file \(file) is not UTF-8 text. Save it as UTF-8.")
    }
    let password = String(text.prefix { $0 != "\0" && $0 != "\n" && $0 != "\r\n" })
    if let warning = FileText.warning(aboutPassword: password) { warn("\(file) \(warning)") }
    return password
  }

  func connect(timeoutSeconds: Int = 10, progress: Progress? = nil) throws -> DaemonConnection {
    try DaemonConnection(
      path: path, password: try password(), timeoutSeconds: timeoutSeconds, progress: progress)
  }

  /// Sends one command on a new connection. Throws if the reply is an error.
  func ask(
    _ words: [String], timeoutSeconds: Int = 10, progress: Progress? = nil
  ) throws -> RESPValue {
    try connect(timeoutSeconds: timeoutSeconds, progress: progress).ask(words)
  }
}

struct JSONFlag: ParsableArguments {
  @Flag(help: "Print JSON instead of text.")
  var json = false

  /// Prints the value as JSON, or else the text.
  func print(_ value: RESPValue, or text: @autoclosure () -> String) {
    if json { put(value.json() + "\n") } else { show(text()) }
  }

  /// Runs a long operation and shows its progress, except with `--json`: scripts often capture
  /// standard error together with the JSON.
  func withProgress<Result>(_ step: String, _ body: (Progress?) throws -> Result) rethrows -> Result
  {
    let progress = json ? nil : Progress(step)
    defer { progress?.clear() }
    return try body(progress)
  }
}
