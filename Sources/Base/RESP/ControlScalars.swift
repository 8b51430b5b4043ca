// SPDX-License-Identifier: Apache-2.0

extension Unicode.Scalar {
  /// Whether the scalar can start a line, control a terminal or reverse the direction of text.
  package var isDisplayControl: Bool {
    switch value {
    case ..<0x20, 0x7F..<0xA0, 0x2028...0x202E, 0x2066...0x2069: true
    default: false
    }
  }
}
