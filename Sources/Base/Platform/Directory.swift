// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials

package enum Directory {
  /// The sorted names of a directory's entries; none if it cannot be read.
  package static func names(in path: String) -> [String] {
    (try? FileManager.default.contentsOfDirectory(atPath: path).sorted()) ?? []
  }
}
