/**
 * Parses a `--map-re` rule, `s/expression/replacement/`. Any punctuation may replace the slash.
 *
 * @returns a function that renames a topic, or returns undefined if the expression does not match
 * @throws {Error} if the rule is invalid
 */
export function parseRename(rule: string): (topic: string) => string | undefined {
  const [, , expression, replacement] = /^s([^\w\s])(.+)\1(.+)\1$/.exec(rule) ?? []
  if (expression === undefined || replacement === undefined) {
    throw new Error(`${rule} must have the form s/^(.*)$/replay_$1/`)
  }
  const pattern = new RegExp(expression)
  return (topic) => (pattern.test(topic) ? topic.replace(pattern, replacement) : undefined)
}
