// SPDX-License-Identifier: Apache-2.0

/// Why a migration stopped. The text never contains a password or a session ID.
package struct MigrationError: Error, CustomStringConvertible {
  package enum Kind: Sendable { case failure, usage, configuration }

  package let description: String
  package let kind: Kind

  init(_ description: String, kind: Kind = .failure) {
    self.description = description
    self.kind = kind
  }

  init(problems: [String]) { self.init(problems.joined(separator: "\n")) }
}
