// SPDX-License-Identifier: Apache-2.0

// Names of earlier releases that appear in the declarations of the `Proxy` library.

/// A revocation that no replica has confirmed.
@available(*, deprecated, renamed: "PendingRevocation")
package typealias PendingDenial = PendingRevocation
