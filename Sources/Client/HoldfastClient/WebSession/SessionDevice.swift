// SPDX-License-Identifier: Apache-2.0

/// One of a user's sessions, as shown in a device list.
public struct SessionDevice: Sendable, Equatable, Codable {
  /// Identifies the session for revocation. It does not grant access to the session.
  public let handle: String
  /// The IP address from which the session was last used, if known.
  public let address: String?
  /// The first 256 characters of the user agent at login, if known. The visitor controls this
  /// text, so escape it in HTML.
  public let userAgent: String?
  /// The creation time, in milliseconds since 1970.
  public let createdMilliseconds: Int64
  /// The time of the last activity, in milliseconds since 1970. It is accurate to a minute.
  public let seenMilliseconds: Int64
  /// Whether this is the session that requested the list.
  public let isCurrent: Bool

  private static let userAgentKey = "userAgent"

  init(_ row: SessionRow, currentHandle: String?) {
    handle = row.handle
    address = row.address
    userAgent = row.meta.flatMap { JSONObject(Array($0.utf8)) }?[Self.userAgentKey]
      .flatMap(JSONText.string)
    createdMilliseconds = row.createdMilliseconds
    seenMilliseconds = row.seenMilliseconds
    isCurrent = row.handle == currentHandle
  }

  /// - Parameter hasRememberMe: Lets `holdfast sessions logout` warn that a cookie can undo it.
  static func meta(userAgent: String?, hasRememberMe: Bool) -> String {
    var object = JSONObject()
    // Counts scalars, because a single `Character` has no size limit.
    object[userAgentKey] = userAgent.map {
      JSONObject.quoted(String(String.UnicodeScalarView($0.unicodeScalars.prefix(256))))
    }
    if hasRememberMe { object["remember_me"] = Array("true".utf8) }
    return String(decoding: object.bytes, as: UTF8.self)
  }
}
