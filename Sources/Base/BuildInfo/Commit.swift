// SPDX-License-Identifier: Apache-2.0
import CBuildCommit
import Wording

/// The abbreviated commit that this executable was built from, or `unknown`.
package let productCommit = String(cString: holdfast_build_commit())

/// The version and commit, as `--version` prints them.
package let versionAndCommit = "\(productVersion) (commit \(productCommit))"
