import { cellOf, check, compileColumns, type Language } from '../src/index.ts'

/** The values of an expression for some contexts at once. */
export function inColumns<Context>(
  text: string,
  language: Language<Context>,
  contexts: readonly Context[],
): number[] {
  const { inputs, run } = compileColumns(check(text, language), contexts.length)
  for (const { read, form, isShared, otherwise, cells } of inputs) {
    const rows = isShared ? contexts.slice(0, 1) : contexts
    rows.forEach((context, row) => {
      const cell = cellOf(read(context), form)
      cells[row] = Number.isNaN(cell) ? otherwise : cell
    })
  }
  return [...run(contexts.length)]
}
