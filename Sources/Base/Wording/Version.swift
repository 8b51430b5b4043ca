// SPDX-License-Identifier: Apache-2.0

/// The version of the executables, the packages and the drivers; see `systemd/version`.
package let productVersion = "2.0.0"
