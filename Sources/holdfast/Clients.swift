// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import Wording

struct Clients: Command {
  static let manual = Manual(
    abstract: "Processes that are connected, and what they do.")
  let common = Common()
  let format = JSONFlag()

  func run() throws {
    try common.show(["HOLDFAST.CLIENTS"], format) { answer in
      ClientTable(drawing: .forOutput).text((answer.elements ?? []).map { Fields($0) })
    }
  }
}

/// Draws the connected processes.
struct ClientTable {
  var drawing = Drawing()
  var name: (Int64) -> String = Self.processName

  func text(_ rows: [Fields]) -> String {
    drawing.table(
      [["pid", "uid", "process", "connections", "commands", "in flight", "waiting", "idle"]]
        + rows.map { row in
          [
            row.text("pid"), row.text("uid"), name(row.number("pid")), row.text("connections"),
            row.text("commands"), row.text("outstanding"), row.text("waiting"),
            row.duration("idle-ms"),
          ]
        }, indent: "")
  }

  /// The process's name, read here: the daemon's sandbox hides other processes from it.
  static func processName(_ pid: Int64) -> String {
    guard let file = fopen("/proc/\(pid)/comm", "r") else { return "-" }
    defer { fclose(file) }
    var line = [CChar](repeating: 0, count: 64)
    guard fgets(&line, 64, file) != nil else { return "-" }
    let bytes = line.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }
    return clean(String(decoding: bytes, as: UTF8.self)).split(separator: " ").joined(
      separator: " ")
  }
}
