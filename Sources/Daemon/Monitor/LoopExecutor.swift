// SPDX-License-Identifier: Apache-2.0

import NIOCore

/// Runs tasks on the event loop that owns their connections and timers. Otherwise each request,
/// reply and tick would wake two threads, which costs more than the work itself.
final class LoopExecutor: TaskExecutor {
  private let loop: any EventLoop

  init(_ loop: any EventLoop) { self.loop = loop }

  func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    loop.execute { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
  }
}
