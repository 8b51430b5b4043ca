// SPDX-License-Identifier: Apache-2.0
import Sessions

/// The file that preserves pending revocations across a restart, one per line. It contains no
/// session ids, and only the daemon's user can read it.
///
/// Each line starts with a user's epoch change (three or four hex fields) or `-`. The revoked
/// entries follow, each either in hex or as `h` plus a handle. A line with handles but no epoch may
/// identify their user as `h`, 24 zeros and the name in hex. After an epoch change, 1.3 may have
/// written that token with the user's future name, which is ignored.
///
/// A postponed command is a line `kill:USER:HANDLE` or `logoutall:USER`, with hex fields. Earlier
/// releases skip it as malformed.
struct RevocationFile: Sendable {
  /// The result of writing a list.
  enum Outcome: Sendable, Equatable {
    case saved
    /// The file was saved without this many of the oldest revoked sessions, which did not fit.
    case savedWithout(Int)
    /// Nothing was saved, for the given reason.
    case failed(String)
  }

  let path: String
  var bytesMax = 16 << 20

  private static let header = Array("holdfast-denials 2\n".utf8)
  /// The header of format 1, in which all entries are in hex.
  private static let formerHeader = Array("holdfast-denials 1\n".utf8)

  /// Returns the revocations in the first ``bytesMax`` bytes of the file. Returns an empty list if
  /// the file is missing or its header is not recognized.
  func load() -> [PendingRevocation] {
    guard let bytes = read(),
      [Self.header, Self.formerHeader].contains(where: { bytes.starts(with: $0) })
    else { return [] }
    return bytes.split(separator: Self.lineEnd).dropFirst().compactMap(Self.parse)
  }

  /// Replaces the file.
  func save(_ revocations: [PendingRevocation]) -> Outcome {
    let (lines, leftOut) = fitting(revocations)
    do {
      try StateFile(path: path).replace(with: [Self.header] + lines)
      return leftOut == 0 ? .saved : .savedWithout(leftOut)
    } catch {
      return .failed(error.reason)
    }
  }

  /// Returns the newest lines that fit in the file, in their original order, and the number of
  /// revoked sessions omitted. A line can use at most half of the file, so that one logout of many
  /// sessions does not displace all other revocations.
  private func fitting(_ revocations: [PendingRevocation]) -> (lines: [[UInt8]], leftOut: Int) {
    var room = bytesMax - Self.header.count
    var lines: [[UInt8]] = []
    var leftOut = 0
    for revocation in revocations.reversed() {
      let (line, missing) = Self.line(revocation.withoutIDs, bytesMax: min(room, bytesMax / 2))
      leftOut += missing
      guard !line.isEmpty else { continue }
      lines.append(line)
      room -= line.count
    }
    return (lines.reversed(), leftOut)
  }

  private func read() -> ArraySlice<UInt8>? {
    guard let bytes = StateFile(path: path).read(bytesMax: bytesMax) else { return nil }
    // At the size limit, the last line may be truncated, so drop it.
    guard bytes.count == bytesMax else { return bytes[...] }
    return bytes[..<(bytes.lastIndex(of: Self.lineEnd) ?? 0)]
  }

  // MARK: Lines

  private static let lineEnd = UInt8(ascii: "\n")
  private static let space = UInt8(ascii: " ")
  private static let colon = UInt8(ascii: ":")
  private static let handleMark = UInt8(ascii: "h")
  private static let userMark = [handleMark] + repeatElement(UInt8(ascii: "0"), count: 24)
  private static let nothing = UInt8(ascii: "-")

  /// Encodes a line with as many entries as fit, and returns it with the number omitted. The line
  /// is empty if it would carry no information.
  static func line(
    _ revocation: PendingRevocation, bytesMax: Int = .max
  ) -> (line: [UInt8], missing: Int) {
    if let postponed = revocation.postponed {
      let line = Self.line(postponed)
      return line.count <= bytesMax ? (line, 0) : ([], 1)
    }
    var line: [UInt8] = []
    if let epoch = revocation.epoch {
      let spared = epoch.spared.isEmpty ? [] : [epoch.spared]
      for part in [epoch.user, epoch.former, epoch.current] + spared {
        line += Hexadecimal.text(part)
        line.append(colon)
      }
      line.removeLast()
    } else {
      line.append(nothing)
      if !revocation.user.isEmpty, !revocation.handlesAlone.isEmpty {
        line += [space] + userMark + Hexadecimal.text(revocation.user)
      }
    }
    let words =
      revocation.handlesAlone.map { [handleMark] + Array($0.utf8) }
      + revocation.members.map(Hexadecimal.text)
    guard line.count < bytesMax else { return ([], words.count) }
    var count = 0
    for word in words where line.count + word.count + 2 <= bytesMax {
      line.append(space)
      line += word
      count += 1
    }
    line.append(lineEnd)
    let isEmpty = count == 0 && revocation.epoch == nil
    return (isEmpty ? [] : line, words.count - count)
  }

  private static let killMark = Array("kill".utf8)
  private static let logoutMark = Array("logoutall".utf8)

  private static func line(_ postponed: PendingRevocation.Postponed) -> [UInt8] {
    let fields: [[UInt8]] =
      switch postponed {
      case .kill(let user, let handle):
        [killMark, Hexadecimal.text(user), Hexadecimal.text(handle)]
      case .logoutAll(let user): [logoutMark, Hexadecimal.text(user)]
      }
    return Array(fields.joined(separator: [colon])) + [lineEnd]
  }

  private static func parsePostponed(_ line: ArraySlice<UInt8>) -> PendingRevocation.Postponed? {
    guard line.starts(with: killMark) || line.starts(with: logoutMark) else { return nil }
    let fields = line.split(separator: colon)
    guard fields.count >= 2, let user = Hexadecimal.bytes(fields[1]) else { return nil }
    if fields.count == 2, fields[0].elementsEqual(logoutMark) { return .logoutAll(user: user) }
    guard fields.count == 3, fields[0].elementsEqual(killMark) else { return nil }
    return Hexadecimal.bytes(fields[2]).map { .kill(user: user, handle: $0) }
  }

  /// Parses a line, or returns nil if it is malformed. The revocation's delay is not stored,
  /// because it has elapsed, or nearly so, by the time the daemon has restarted.
  static func parse(_ line: ArraySlice<UInt8>) -> PendingRevocation? {
    let words = line.split(separator: space)
    guard let first = words.first else { return nil }
    var revocation = PendingRevocation(members: [])
    revocation.postponed = parsePostponed(line)
    guard revocation.postponed == nil else { return revocation }
    if !first.elementsEqual([nothing]) {
      let parts = first.split(separator: colon, omittingEmptySubsequences: false).map(
        Hexadecimal.bytes)
      guard 3...4 ~= parts.count, let user = parts[0], let former = parts[1],
        let current = parts[2], let spared = parts.count == 4 ? parts[3] : []
      else { return nil }
      revocation.epoch = PendingRevocation.Epoch(
        user: user, former: former, current: current, spared: spared)
    }
    for word in words.dropFirst() {
      if word.count > userMark.count, word.starts(with: userMark) {
        guard let user = Hexadecimal.bytes(word.dropFirst(userMark.count)) else { return nil }
        if revocation.epoch == nil { revocation.user = user }
      } else if word.first == handleMark {
        guard Hexadecimal.bytes(word.dropFirst()) != nil else { return nil }
        revocation.handlesAlone.append(String(decoding: word.dropFirst(), as: UTF8.self))
      } else if let member = Hexadecimal.bytes(word) {
        revocation.members.append(member)
      } else {
        return nil
      }
    }
    return revocation
  }
}
