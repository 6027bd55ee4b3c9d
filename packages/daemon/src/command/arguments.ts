// Typed positional arguments.

/** The command line is invalid: exit code 2. */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

/** There are too few arguments. */
export class MissingArgumentError extends UsageError {}

/** An argument is invalid, or one too many. */
export class ArgumentError extends UsageError {
  readonly word: string

  constructor(message: string, word: string) {
    super(message)
    this.word = word
  }
}

/** A command line that has failed, after its flags were read. */
export interface Failure {
  readonly error: Error
  /** The command's name, such as `tsq dead list`. */
  readonly command: string
  /** Its arguments as they were typed. */
  readonly words: readonly string[]
  readonly options: Readonly<Record<string, unknown>>
}

export interface Argument<V> {
  readonly doc: string
  readonly isOptional?: boolean
  readonly isRepeated?: boolean
  /** Values for shell completion. */
  readonly words?: readonly string[]
  /** Removes its words from the front of the list. @throws {UsageError} */
  take(words: string[], name: string): V
  /** What to add to the error of a verb, if this argument may be its cause. It must not throw. */
  readonly advise?: (failure: Failure) => Promise<string | undefined> | string | undefined
}

/** Arguments by name, in command-line order. */
export type ArgumentTable = Readonly<Record<string, Argument<unknown>>>
export type ArgumentsOf<A extends ArgumentTable> = {
  readonly [K in keyof A]: ReturnType<A[K]['take']>
}

/** @param parse returns undefined for an invalid word; the error then quotes `doc`. */
export function argument<V = string>(
  doc: string,
  parse?: (word: string) => V | undefined,
): Argument<NoInfer<V>> {
  return {
    doc,
    take(words, name) {
      const word = words.shift()
      if (word === undefined) throw new MissingArgumentError(`missing <${name}>: ${doc}`)
      const value = parse === undefined ? (word as V) : parse(word)
      if (value !== undefined) return value
      throw new ArgumentError(`invalid ${name} ${JSON.stringify(word)}: expected ${doc}`, word)
    },
  }
}

export function optional<V>(inner: Argument<V>): Argument<V | undefined> {
  return {
    ...inner,
    isOptional: true,
    take: (words, name) => (words.length === 0 ? undefined : inner.take(words, name)),
  }
}

/** All remaining words, and at least `min` of them. */
export function repeated<V>(inner: Argument<V>, min: 0 | 1 = 1): Argument<V[]> {
  return {
    ...inner,
    isOptional: min === 0,
    isRepeated: true,
    take: (words, name) =>
      Array.from({ length: Math.max(min, words.length) }, () => inner.take(words, name)),
  }
}

/** @throws {UsageError} */
export function parseArguments(
  table: ArgumentTable,
  given: readonly string[],
): Record<string, unknown> {
  const words = [...given]
  const values = Object.entries(table).map(([name, one]) => [name, one.take(words, name)] as const)
  if (words.length > 0)
    throw new ArgumentError(`unexpected argument ${JSON.stringify(words[0])}`, words[0]!)
  return Object.fromEntries(values)
}
