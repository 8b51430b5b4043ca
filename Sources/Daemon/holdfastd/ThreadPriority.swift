// SPDX-License-Identifier: Apache-2.0

/// Replaces the C library's `setpriority` in this process, and does nothing.
///
/// Each libdispatch worker thread sets its own nice value when it starts, and the threads that it
/// creates inherit that. This would undo `nice` and `Nice=` for the whole daemon, and an
/// unprivileged process cannot lower the value again. The function is public so that the linker
/// can export it.
@_cdecl("setpriority")
public func setpriority(_ which: CInt, _ who: CUnsignedInt, _ priority: CInt) -> CInt { 0 }
