// SPDX-License-Identifier: Apache-2.0

/// Files that belong together, such as a certificate and its key, or a single one.
package struct FileSet: Sendable {
  /// A snapshot of the files' metadata. A missing file is a distinct state.
  package struct State: Sendable, Equatable {
    let stamps: [Files.Stamp?]
  }

  /// The files' paths.
  package let paths: [String]

  /// Creates a set without accessing the files.
  package init(_ paths: [String]) { self.paths = paths }

  /// The files' current state. It is cheap: only metadata is read.
  package var state: State { State(stamps: paths.map { try? Files.stamp($0) }) }
}
