// SPDX-License-Identifier: Apache-2.0

/// The `PING` that follows subscription commands. Its reply shows that all their confirmations have
/// arrived.
enum Marker {
  private static let text = "holdfast:marker"
  static let ping = [UInt8].command(["PING", text])
  /// The end of the line that `MONITOR` prints for the marker.
  static let monitorLine = Array("\"PING\" \"\(text)\"\r\n".utf8)
  private static let echo = Array("$\(text.utf8.count)\r\n\(text)\r\n".utf8)
  /// The reply on a subscribed RESP2 connection.
  private static let pong = Array("*2\r\n$4\r\npong\r\n".utf8) + echo

  /// While Redis loads its data it rejects `PING` but accepts subscriptions, so that error counts.
  static func isReply(_ reply: UnsafeRawBufferPointer) -> Bool {
    reply.elementsEqual(echo) || reply.elementsEqual(pong) || reply.starts(with: "-LOADING ".utf8)
  }
}
