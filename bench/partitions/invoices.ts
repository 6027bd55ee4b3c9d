const CUSTOMERS = 1_000

export interface Invoice {
  readonly id: string
  readonly customer: string
  readonly body: string
}

/** Makes JSON messages of one size, each with a new id. */
export class Invoices {
  count = 0
  readonly bodyBytes: number

  constructor(bodyBytes: number) {
    this.bodyBytes = bodyBytes
  }

  next(): Invoice {
    const number = this.count++
    const customer = String(number % CUSTOMERS)
    const head = `{"id":"${number}","customer":"${customer}","items":"`
    return { id: String(number), customer, body: `${head.padEnd(this.bodyBytes - 2, '.')}"}` }
  }
}
