// SPDX-License-Identifier: Apache-2.0
import RESP
import Wording

/// The status as one HTML page, without scripts and without anything from other servers. It can be
/// read in the dark and on a phone.
struct StatusPage {
  private let status: Fields

  init(_ snapshot: Snapshot) { status = Fields(snapshot.status) }

  var text: String {
    let (word, tone) = state
    return """
      <!doctype html><html lang="en"><head><meta charset="utf-8"><title>\(word) - Holdfast</title>
      <meta name="viewport" content="width=device-width"><meta http-equiv="refresh" content="2">
      <style>\(Self.style)</style></head><body>
      <h1 class="\(tone)">\(word)</h1><p>\(Self.escaped(about))</p>
      \(sentinels)\(replicas)\(requests)\(failovers)
      <p class="dim">holdfastd \(cell(status, "version")), as of this page's loading.
      <a href="/status.json">JSON</a> <a href="/metrics">metrics</a></p></body></html>

      """
  }

  private static let style = """
    :root{color-scheme:light dark}body{font:16px/1.5 system-ui,sans-serif;max-width:60rem;\
    margin:1rem auto;padding:0 1rem}h1{padding:.3rem .8rem;border-radius:.4rem;color:#fff}\
    .good{background:#1a7f37}.warning{background:#9a6700}.bad{background:#cf222e}\
    div{overflow-x:auto}table{border-collapse:collapse}td,th{text-align:left;padding:.2rem 1rem .2rem 0}\
    th,.dim{opacity:.7;font-weight:400}a{color:inherit}svg{width:100%;height:2.2rem}h2{font-size:1.1rem;margin-bottom:0}
    """

  private var state: (String, tone: String) {
    switch status.text("state") {
    case "serving" where !status.isNull("refuses"): ("Redis refuses", "bad")
    case "serving" where !status.isNull("fence"): ("Writes wait", "warning")
    case "serving" where status.isRedisSilent: ("Redis does not answer", "warning")
    case "serving": ("Serving", "good")
    case "provisional": ("Serving, provisionally", "warning")
    case "waiting": ("Waiting for a master", "warning")
    default: ("No master", "bad")
    }
  }

  private var about: String {
    let since = status.isNull("state-ms") ? "" : "For \(status.duration("state-ms")). "
    let isServing = ["serving", "provisional"].contains(status.text("state"))
    let master = status["master"].text ?? "none yet"
    let reason = [
      status["reason"].text, status["fence"].text, status["refuses"].text,
      status["awaited"].text.map { "Waits for \($0)" },
      status["risk"].text.map { "At risk: \($0)" },
    ].compactMap { $0 }.filter { !$0.isEmpty }.joined(separator: "; ")
    return "\(since)\(isServing ? "Master" : "The last master"): \(master)."
      + (reason.isEmpty ? "" : " \(reason).")
  }

  private var sentinels: String {
    table(
      "Sentinels", "sentinels",
      [("address", "address"), ("master", "names"), ("sees-it", "sees it"), ("failure", "trouble")])
  }

  private var replicas: String {
    table(
      "Replicas", "replicas",
      [
        ("address", "address"), ("promotable", "can be promoted"), ("linked", "linked"),
        ("behind-bytes", "bytes behind"),
      ])
  }

  private var requests: String {
    let counters = Fields(status["counters"])
    return
      "<h2>Requests</h2><p>\(status.counted("clients", "client")), \(cell(status, "waiting")) waiting, "
      + "\(cell(status, "in-flight")) in flight. Since the start \(counters.counted("commands", "command")), "
      + "\(cell(counters, "nomaster")) without a master, \(cell(counters, "uncertain")) uncertain.</p>"
  }

  /// The last failovers, each with its steps on a line of time.
  private var failovers: String {
    let rows = status.list("failovers")
    guard !rows.isEmpty else { return "<h2>Failovers and outages</h2><p>None is known.</p>" }
    return "<h2>Failovers and outages</h2>"
      + rows.map { row in
        let isUnfinished = row.text("outcome") == "unfinished"
        let lasted =
          !row.isNull("duration-ms")
          ? row.duration("duration-ms")
          : isUnfinished ? "the daemon ended before it did" : "goes on"
        let master = row.isNull("old") ? "from the start" : "of \(cell(row, "old"))"
        return "<p>\(cell(row, "number")). \(cell(row, "kind")) \(master), "
          + "\(cell(row, "outcome")): \(lasted); \(row.counted("waited", "request")) waited, "
          + "\(cell(row, "wait-max-ms")) ms at most</p>" + Self.drawing(row)
      }.joined()
  }

  private static func drawing(_ row: Fields) -> String {
    let names = [
      "odown", "hastened", "fenced", "selected", "promotion-seen", "cut-over", "doubted",
      "confirmed", "ended",
    ]
    let steps = names.compactMap { name in
      row["\(name)-ms"].integerValue.map { (name, $0) }
    }
    guard let last = steps.map(\.1).max(), last > 0 else { return "" }
    let dots = steps.map { name, time in
      "<circle cx=\"\(2 + 96 * time / last)%\" cy=\"50%\" r=\"5\"><title>\(name) \(time) ms</title></circle>"
    }
    // Phones do not show the titles of the dots, so the steps are listed too.
    let words = steps.map { "\($0.0.replacing("-", with: " ")) \($0.1) ms" }
    return "<svg aria-hidden=\"true\" fill=\"currentColor\" stroke=\"currentColor\">"
      + "<line x1=\"2%\" y1=\"50%\" x2=\"98%\" y2=\"50%\"/>\(dots.joined())</svg>"
      + "<p class=\"dim\">\(words.joined(separator: ", "))</p>"
  }

  // MARK: Pieces

  private func table(_ title: String, _ name: String, _ columns: [(key: String, title: String)])
    -> String
  {
    let rows = status.list(name)
    guard !rows.isEmpty else { return "" }
    return "<h2>\(title)</h2><div><table><tr>"
      + columns.map { "<th>\($0.title)</th>" }.joined() + "</tr>"
      + rows.map { row in
        "<tr>" + columns.map { "<td>\(cell(row, $0.key))</td>" }.joined() + "</tr>"
      }.joined() + "</table></div>"
  }

  private func cell(_ row: Fields, _ name: String) -> String { Self.escaped(row.text(name)) }

  /// Names and errors come from outside, and must not become markup.
  private static func escaped(_ text: String) -> String {
    escape(text, ["<": "&lt;", ">": "&gt;", "&": "&amp;", "\"": "&quot;", "'": "&#39;"])
  }
}
