interface Row {
  readonly seq: string
  readonly topic: string
  readonly id: string
  readonly key: string | null
  readonly body: string
  readonly headers: Record<string, string>
  readonly due: number
}

const COLUMNS = 7

/** An outbox table that understands the statements of `Queue`. */
export class MemoryTable {
  rows: Row[] = []
  #lastSeq = 0

  async query(text: string, values: unknown[]): Promise<unknown> {
    return this.execute(text, values)
  }

  remove(matches: (row: Row) => boolean): void {
    this.rows = this.rows.filter((row) => !matches(row))
  }

  execute(text: string, values: unknown[]): unknown {
    // It keeps no rows that were set aside, as if an operator dropped each at once.
    if (text.includes('_failed"')) return []
    if (text.startsWith('SELECT wanted')) return this.#keysWithRows(values, text.includes('strpos'))
    if (text.startsWith('SELECT')) return this.#select(values)
    if (!text.includes('RETURNING')) return this.#insert(values)
    // A replacement, on the condition that the row that was read still decides.
    const [id, seq] = values.slice(-2)
    const last = this.rows.findLast(
      (row) => row.id === id && (row.seq === seq || !('##once' in row.headers)),
    )
    if (last?.seq !== seq) return []
    this.#insert(values.slice(0, -3))
    return [{ id }]
  }

  #insert(values: unknown[]): void {
    for (let at = 0; at < values.length; at += COLUMNS) {
      const [topic, body, , key, id, headers, delayMs] = values.slice(at) as string[]
      const due = Date.now() + Number(delayMs)
      this.rows.push({
        seq: String(++this.#lastSeq),
        topic: topic!,
        id: id!,
        key: key ?? null,
        body: body!,
        headers: JSON.parse(headers!),
        due,
      })
    }
  }

  #keysWithRows(values: unknown[], inBody: boolean): object[] {
    const jobs = this.rows.filter(
      ({ due, headers }) => due <= Date.now() && !('##cancel' in headers),
    )
    return (JSON.parse(values[1] as string) as string[])
      .filter((wanted) =>
        jobs.some(({ key, body }) =>
          key === null ? inBody && body.includes(wanted) : key === wanted,
        ),
      )
      .map((wanted) => ({ wanted }))
  }

  #select(values: unknown[]): object[] {
    const ids = JSON.parse(values[1] as string) as string[]
    return this.rows
      .filter(({ id }) => ids.includes(id))
      .map(({ headers, ...row }) => ({
        ...row,
        delay: row.due - Date.now(),
        headers: JSON.stringify(headers),
        cancels: '##cancel' in headers,
        replaces: '##replace' in headers,
      }))
  }
}
