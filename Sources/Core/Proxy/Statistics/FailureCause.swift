// SPDX-License-Identifier: Apache-2.0

/// Why a request failed through no fault of the app. The raw value is the error code.
///
/// An app's mistakes, such as `WRONGTYPE` or `DENIED`, and expected replies, such as `LOCKBUSY`,
/// have no cause.
package enum FailureCause: String, CaseIterable, Sendable {
  case noMaster = "NOMASTER"
  case uncertain = "UNCERTAIN"
  case overloaded = "OVERLOADED"
  case unreplicated = "UNREPLICATED"
  /// `ERR max number of clients reached`, which has only the generic code.
  case tooManyClients = "MAXCLIENTS"
  case outOfMemory = "OOM"
  case diskError = "MISCONF"
  case noReplicas = "NOREPLICAS"
  case readOnly = "READONLY"
  case noPermission = "NOPERM"
  case busy = "BUSY"
  case loading = "LOADING"
  case masterDown = "MASTERDOWN"
  case clusterDown = "CLUSTERDOWN"
  case tryAgain = "TRYAGAIN"
  case moved = "MOVED"
  case ask = "ASK"

  /// Covers the prefixes below, and the longest code after them.
  private static let examinedBytes = 200

  /// Classifies the text of an error, without its leading `-`.
  package init?(error: some Collection<UInt8>) {
    var text = String(decoding: error.prefix(Self.examinedBytes), as: UTF8.self)[...]
    let aborted = "EXECABORT Transaction discarded because of: "
    if text.hasPrefix(aborted) {
      text = text.dropFirst(aborted.count)
    } else if text.hasPrefix("ERR Error running script") || text.hasPrefix("@user_script"),
      let end = text.firstRange(of: ": -")?.upperBound
    {
      // Redis 6 puts the script's location before the error of `redis.call`.
      text = text[end...]
    }
    if let cause = Self(rawValue: String(text.prefix { !$0.isWhitespace })) {
      if cause == .noPermission, Self.isAboutOptionalCommand(text) { return nil }
      self = cause
    } else if text.hasPrefix("ERR max number of clients") {
      self = .tooManyClients
    } else if text.hasPrefix("ERR ACL failure in script")
      || text.hasPrefix("ERR The user executing the script can't")
    {
      self = .noPermission
    } else if text.hasPrefix(ErrorReply.transactionLost) {
      self = .noMaster
    } else {
      return nil
    }
  }

  /// Client libraries and exporters try these commands, and continue if the ACL denies them.
  private static func isAboutOptionalCommand(_ error: Substring) -> Bool {
    [
      "acl", "client", "cluster", "command", "config", "info", "latency", "memory", "module",
      "slowlog",
    ]
    .contains { error.contains("run the '\($0)'") || error.contains("run the '\($0)|") }
  }

  /// Whether reads never fail for this reason.
  var affectsOnlyWrites: Bool {
    [.unreplicated, .outOfMemory, .diskError, .noReplicas, .readOnly].contains(self)
  }

  /// Whether one of this host's limits is the cause, rather than a Redis node.
  var isLocal: Bool { self == .overloaded || self == .tooManyClients }
}
