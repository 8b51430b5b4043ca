// SPDX-License-Identifier: Apache-2.0

/// The commit that the executable was built from, or "unknown". This target is separate so that a
/// new commit recompiles only one file.
const char *_Nonnull holdfast_build_commit(void);
