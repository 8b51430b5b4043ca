// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import FoundationEssentials
import RESP
import Wording

struct Clients: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "List the processes connected to the daemon.")

  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func run() throws {
    let reply = try common.ask(["HOLDFAST.CLIENTS"])
    let rows = (reply.elements ?? []).map { Fields($0) }
    format.print(reply, or: ClientTable(drawing: .forOutput).text(rows))
  }
}

/// Formats the list of connected processes.
struct ClientTable {
  var drawing = Drawing()
  var name: (Int64) -> String = Self.processName

  func text(_ rows: [Fields]) -> String {
    guard !rows.isEmpty else { return "No clients are connected.\n" }
    return drawing.table(
      [["PID", "UID", "PROCESS", "CONNS", "COMMANDS", "IN FLIGHT", "WAITING", "IDLE"]]
        + rows.map { row in
          [
            row.text("pid"), row.text("uid"), name(row.number("pid")), row.text("connections"),
            row.text("commands"), row.text("outstanding"), row.text("waiting"),
            row.duration("idle-ms"),
          ]
        })
  }

  /// Reads the name locally, because the daemon's sandbox hides other processes.
  static func processName(_ pid: Int64) -> String {
    guard let bytes = FileManager.default.contents(atPath: "/proc/\(pid)/comm") else { return "-" }
    return clean(String(decoding: bytes, as: UTF8.self)).split(separator: " ").joined(
      separator: " ")
  }
}
