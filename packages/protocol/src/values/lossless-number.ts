/** A number of JSON that a double would round, such as a 64-bit id. `JSON.stringify` writes its digits. */
export class LosslessNumber {
  readonly digits: string

  constructor(digits: string) {
    this.digits = digits
  }

  toString(): string {
    return this.digits
  }

  toJSON(): unknown {
    return JSON.rawJSON(this.digits)
  }
}

export function isLosslessNumber(value: unknown): value is LosslessNumber {
  return value instanceof LosslessNumber
}

/** Whether two decimal numbers have exactly the same value, as `1.50` and `+15e-1` have. */
export function isSameNumber(one: string, other: string): boolean {
  return normalized(one) === normalized(other)
}

/** The sign, the significant digits and the position of the decimal point among them. */
function normalized(text: string): string {
  const [mantissa, exponent = '0'] = text.toLowerCase().split('e')
  const [whole, fraction = ''] = mantissa!.replace(/^[+-]/, '').split('.')
  const digits = whole + fraction
  const start = digits.search(/[1-9]/)
  if (start === -1) return '0'
  let end = digits.length
  while (digits[end - 1] === '0') end--
  const point = Number(exponent) + whole!.length - start
  return `${text.startsWith('-') ? '-' : ''}0.${digits.slice(start, end)}e${point}`
}
