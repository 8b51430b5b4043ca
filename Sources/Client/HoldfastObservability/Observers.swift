// SPDX-License-Identifier: Apache-2.0
#if Observability
  import HoldfastClient
  import Logging
  import Metrics
  import Tracing

  /// Observers for `HoldfastClient.Configuration.observers`, such as `[.log(to: logger),
  /// .metrics]`.
  extension CommandObserver {
    /// Creates an observer that logs failures as warnings and all other commands at the debug
    /// level.
    ///
    /// - Parameter logger: The logger that receives one line per command.
    /// - Returns: The observer.
    public static func log(to logger: Logger) -> CommandObserver {
      CommandObserver { report in
        logger.log(
          level: report.isFailure ? .warning : .debug, "\(report.name): \(report.outcome)",
          metadata: ["duration": "\(report.duration)"])
      }
    }

    /// An observer that records the timer `holdfast.client.command`, with the dimensions `command`
    /// and `outcome`.
    public static let metrics = CommandObserver { report in
      Metrics.Timer(
        label: "holdfast.client.command",
        dimensions: [("command", report.name), ("outcome", report.outcome)]
      ).record(duration: report.duration)
    }

    /// An observer that records a client span for each command, as a child of the current span.
    public static let tracing = CommandObserver { report in
      let end = DefaultTracerClock.now
      let (seconds, attoseconds) = report.duration.components
      let nanoseconds = UInt64(clamping: seconds * 1_000_000_000 + attoseconds / 1_000_000_000)
      let begin = DefaultTracerClock.Timestamp(
        nanosecondsSinceEpoch: end.nanosecondsSinceEpoch
          - min(nanoseconds, end.nanosecondsSinceEpoch))
      let span = startSpan(report.name, at: begin, ofKind: .client)
      span.attributes["db.system.name"] = "redis"
      span.attributes["db.operation.name"] = report.name
      span.attributes["db.response.status_code"] = report.outcome
      if report.isFailure { span.setStatus(SpanStatus(code: .error, message: report.outcome)) }
      span.end(at: end)
    }
  }
#endif
