// SPDX-License-Identifier: Apache-2.0

/// Files that belong together, such as a certificate and its key, or a single one.
public struct FileSet: Sendable {
  /// A snapshot of the files' metadata. A missing file is a distinct state.
  public struct State: Sendable, Equatable {
    let stamps: [Files.Stamp?]
  }

  /// The files' paths.
  public let paths: [String]

  /// Creates a set without accessing the files.
  public init(_ paths: [String]) { self.paths = paths }

  /// The files' current state. It is cheap: only metadata is read.
  public var state: State { State(stamps: paths.map { try? Files.stamp($0) }) }
}
