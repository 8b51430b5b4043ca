// SPDX-License-Identifier: Apache-2.0

/// A command of `holdfast`. Its ``Parameter`` properties say what the command line may give it.
protocol Command: Parameters, SendableMetatype {
  static var manual: Manual { get }
  /// Throws a ``UsageError`` where the parameters do not fit each other.
  func validate() throws
  func run() throws
}

extension Command {
  static var name: String { manual.name ?? "\(Self.self)".lowercased() }
  static var subcommands: [any Command.Type] { manual.groups.flatMap(\.commands) }

  func validate() throws {}

  /// For a command that only gathers others.
  func run() throws { throw UsageError.noCommand }
}

/// What `--help` says of a command, and the commands below it.
struct Manual {
  /// Nil: the name of the command's type, in lower case.
  var name: String?
  var abstract: String
  var discussion = ""
  var groups: [CommandGroup] = []
}

/// Commands that `--help` lists under one title.
struct CommandGroup {
  var title = "Commands"
  var commands: [any Command.Type]
}

/// The command line is wrong: the program says why, and ends with ``status``.
struct UsageError: Error, Equatable {
  /// `EX_USAGE` of `sysexits.h`, which argp ends with too.
  static let status: Int32 = 64
  static let noCommand = UsageError("COMMAND is missing")

  let text: String

  init(_ text: String) { self.text = text }
}

/// Ends the program with a status; what there is to say is said.
struct ExitCode: Error {
  let status: Int32

  init(_ status: Int32) { self.status = status }
}
