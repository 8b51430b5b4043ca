// SPDX-License-Identifier: Apache-2.0
#if Hummingbird
  import HTTPTypes
  import HoldfastClient
  import Hummingbird

  /// Wraps a request's error to add the status and headers that the session requires.
  struct SessionRequestError: HTTPResponseError {
    let cause: any Error
    let headers: HTTPFields
    let isOutage: Bool

    var status: HTTPResponse.Status {
      (cause as? any HTTPResponseError)?.status
        ?? (isOutage
          ? .serviceUnavailable : Self.isConflict(cause) ? .conflict : .internalServerError)
    }

    /// Whether the session limit has rejected a login.
    static func isConflict(_ error: any Error) -> Bool {
      if case HoldfastError.sessionLimit = error { true } else { false }
    }

    func response(from request: Request, context: some RequestContext) throws -> Response {
      var response =
        try (cause as? any HTTPResponseError)?.response(from: request, context: context)
        ?? Response(status: status)
      response.headers.append(contentsOf: headers)
      response.headers.forbidSharedCaching()
      return response
    }
  }
#endif
