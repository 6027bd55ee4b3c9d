const warned = new Set<string>()

/** Warns once that a call ignores the arguments after the first `count`. */
export function warnOfExtraArgument(
  call: string,
  given: IArguments,
  count: number,
  hint: string,
): void {
  if (given[count] === undefined || warned.has(call)) return
  warned.add(call)
  const text = `${call} ignores its argument ${count + 1}; ${hint} (printed once)`
  process.emitWarning(text, { type: 'MemberlistWarning' })
}
