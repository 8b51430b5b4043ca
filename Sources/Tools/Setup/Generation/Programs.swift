// SPDX-License-Identifier: Apache-2.0

/// Runs other programs. Any user can see their arguments, so those must contain no secret.
package struct Programs {
  package let run: ([String]) throws -> (status: Int32, output: String)

  package init(_ run: @escaping ([String]) throws -> (status: Int32, output: String)) {
    self.run = run
  }

  /// Returns the output of a program that must succeed.
  @discardableResult func require(_ arguments: [String]) throws -> String {
    let (status, output) = try run(arguments)
    guard status == 0 else {
      throw SetupError("\(output)'\(arguments.joined(separator: " "))' failed.")
    }
    return output
  }
}
