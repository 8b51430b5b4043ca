// SPDX-License-Identifier: Apache-2.0

/// A type whose properties are filled from the command line.
protocol Parameters {
  init()
}

/// What the command line may give a command.
protocol Parameter: AnyObject {
  var form: ParameterForm { get }
  var help: String { get }
  /// Takes its word of the command line. The error says what the word must be.
  func read(_ word: String) throws(UsageError)
}

enum ParameterForm: Equatable {
  /// `--name`
  case flag
  /// `--name VALUE`
  case option(valueName: String)
  /// A word by its position.
  case argument(isRequired: Bool)
}

/// A parameter with its property's name, as the command line spells it: `password-file`.
typealias NamedParameter = (name: String, parameter: any Parameter)

extension Parameters {
  /// In the order of their declarations, those of groups included.
  var parameters: [NamedParameter] {
    Mirror(reflecting: self).children.flatMap { label, value -> [NamedParameter] in
      if let group = value as? any Parameters { return group.parameters }
      guard let label, let parameter = value as? any Parameter else { return [] }
      // A wrapped property's storage begins with an underscore.
      let letters = label.dropFirst().map { $0.isUppercase ? "-\($0.lowercased())" : "\($0)" }
      return [(letters.joined(), parameter)]
    }
  }
}

@propertyWrapper final class Flag: Parameter {
  private(set) var wrappedValue: Bool
  let form = ParameterForm.flag
  let help: String

  init(wrappedValue: Bool, help: String) { (self.wrappedValue, self.help) = (wrappedValue, help) }

  func read(_ word: String) { wrappedValue = true }
}

@propertyWrapper final class Option<Value: ParameterValue>: Parameter {
  private(set) var wrappedValue: Value
  let form: ParameterForm
  let help: String

  init(wrappedValue: Value, _ valueName: String, help: String) {
    self.wrappedValue = wrappedValue
    self.help = help + wrappedValue.asDefault
    form = .option(valueName: valueName)
  }

  convenience init<Wrapped>(_ valueName: String, help: String) where Value == Wrapped? {
    self.init(wrappedValue: nil, valueName, help: help)
  }

  func read(_ word: String) throws(UsageError) { wrappedValue = try Value(word: word) }
}

@propertyWrapper final class Argument<Value: ParameterValue>: Parameter {
  private(set) var wrappedValue: Value
  let form: ParameterForm
  let help: String

  init(wrappedValue: Value, help: String, isRequired: Bool = false) {
    self.wrappedValue = wrappedValue
    self.help = help + (isRequired ? "" : wrappedValue.asDefault)
    form = .argument(isRequired: isRequired)
  }

  convenience init<Wrapped>(help: String) where Value == Wrapped? {
    self.init(wrappedValue: nil, help: help)
  }

  convenience init(help: String) where Value == String {
    self.init(wrappedValue: "", help: help, isRequired: true)
  }

  func read(_ word: String) throws(UsageError) { wrappedValue = try Value(word: word) }
}

/// What a word of the command line may stand for.
protocol ParameterValue {
  init(word: String) throws(UsageError)
  /// The end of a parameter's help, where this is its default.
  var asDefault: String { get }
}

extension ParameterValue {
  var asDefault: String { " By default \(self)." }
}

extension String: ParameterValue {
  init(word: String) { self = word }
}

extension Int: ParameterValue {
  init(word: String) throws(UsageError) {
    guard let number = Int(word) else { throw UsageError("must be a whole number") }
    self = number
  }
}

extension Double: ParameterValue {
  init(word: String) throws(UsageError) {
    guard let number = Double(word) else { throw UsageError("must be a number") }
    self = number
  }
}

extension Optional: ParameterValue where Wrapped: ParameterValue {
  init(word: String) throws(UsageError) { self = try Wrapped(word: word) }

  var asDefault: String { self?.asDefault ?? "" }
}
