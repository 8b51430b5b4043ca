// SPDX-License-Identifier: Apache-2.0
import ServiceLifecycle
import UnixSignals

/// Returns at SIGTERM or SIGINT. Unlike the service group's own handlers, it traps the signals from
/// its creation, so one that arrives during startup still causes a graceful stop.
struct StopSignalService: Service {
  private let signals: UnixSignalsSequence

  init() async { signals = await UnixSignalsSequence(trapping: .sigterm, .sigint) }

  func run() async {
    await cancelWhenGracefulShutdown {
      for await _ in signals { return }
    }
  }
}
