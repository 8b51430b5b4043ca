// SPDX-License-Identifier: Apache-2.0

/// The version that `holdfastd` and `holdfast` report.
package let productVersion = "0.1.0"
