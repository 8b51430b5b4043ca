// SPDX-License-Identifier: Apache-2.0
import HoldfastJSON

/// Recognizes JSON values that only hold the current time, such as a user's last activity.
struct CurrentTime: Sendable {
  private typealias Text = ArraySlice<UInt8>

  private static let toleranceSeconds = 3600.0
  /// Foundation encodes a date as the seconds since 2001.
  private static let referenceSeconds = 978_307_200.0
  private static let months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(
    separator: " ")

  let unixSeconds: Double

  /// Whether `new` differs from `old` only in times that are now current. Without `old`, it must
  /// consist of such times. Times in a list never count, because they can record separate events.
  func isRefresh(from old: ArraySlice<UInt8>?, to new: ArraySlice<UInt8>?) -> Bool {
    guard let new else { return false }
    guard let old else {
      let values = JSONScanner.tokens(Array(new)).lazy.filter {
        !"{},:".utf8.contains($0.last ?? 0)
      }
      return values.contains { _ in true } && values.allSatisfy(isCurrent)
    }
    var listDepth = 0
    return JSONScanner.tokens(Array(old)).elementsEqual(JSONScanner.tokens(Array(new))) {
      if $0.first == UInt8(ascii: "[") { listDepth += 1 }
      if $0.first == UInt8(ascii: "]") { listDepth -= 1 }
      return $0 == $1 || listDepth == 0 && !Self.times(in: $0).isEmpty && isCurrent($1)
    }
  }

  private func isCurrent(_ token: Text) -> Bool {
    Self.times(in: token).contains { abs($0 - unixSeconds) <= Self.toleranceSeconds }
  }

  /// The Unix times that a token can mean.
  private static func times(in token: Text) -> [Double] {
    guard (9...40).contains(token.count), token.last != UInt8(ascii: ":") else { return [] }
    let isString = token.first == UInt8(ascii: "\"")
    let text = String(decoding: isString ? token.dropFirst().dropLast() : token, as: UTF8.self)
    if let number = Double(text) { return [number, number / 1000, number + referenceSeconds] }
    return [seconds(iso: text) ?? seconds(http: text)].compactMap { $0 }
  }

  /// Parses `2027-01-06T05:36:02.5+01:00` and its variants. Without an offset, the time is in UTC.
  private static func seconds(iso text: String) -> Double? {
    let clock = text.dropFirst(11).prefix(8).split(separator: ":").compactMap { Double($0) }
    guard clock.count == 3, let day = Day(Array(text.utf8.prefix(10))) else { return nil }
    let zone = text.dropFirst(19).drop { $0.isNumber || $0 == "." || $0 == " " }
    let offset = ["", "Z", "UTC", "GMT"].contains(zone) ? 0 : Int(zone.filter { $0 != ":" })
    guard let offset, (-1400...1400).contains(offset) else { return nil }
    let minutes = clock[0] * 60 + clock[1] - Double(offset / 100 * 60 + offset % 100)
    return Double(day.number) * 86_400 + minutes * 60 + clock[2]
  }

  /// Parses `Wed, 06 Jan 2027 05:36:02 GMT`, as Flask stores a date.
  private static func seconds(http text: String) -> Double? {
    let parts = text.split(separator: " ")
    guard parts.count == 6, let index = months.firstIndex(of: parts[2]) else { return nil }
    let month = (index < 9 ? "0" : "") + "\(index + 1)"
    return seconds(iso: "\(parts[3])-\(month)-\(parts[1]) \(parts[4]) \(parts[5])")
  }
}
