// SPDX-License-Identifier: Apache-2.0
import Glibc
import Platform
import Wording

/// Writes text to standard output unchanged.
func put(_ text: String) { writeAll(text, to: STDOUT_FILENO) }

/// Writes text to standard output, wrapped to the terminal's width if there is one.
func show(_ text: String) { put(Terminal.output?.wrapped(text) ?? text) }

/// Writes a message to standard error.
func warn(_ message: String) {
  let text = "holdfast: \(cleanLines(message))\n"
  let terminal = isatty(STDERR_FILENO) == 1 ? Terminal.output : nil
  writeAll(terminal?.wrapped(text) ?? text, to: STDERR_FILENO)
}

func writeAll(_ text: String, to descriptor: Int32) {
  Descriptor.write(Array(text.utf8), to: descriptor)
}

/// Asks a yes-or-no question. Anything but a yes, including the end of the input, means no.
func askYesOrNo(_ question: String) -> Bool {
  put("\(question) [y/N] ")
  return readLine().map { ["y", "yes"].contains($0.lowercased()) } ?? false
}
