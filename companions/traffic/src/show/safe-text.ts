const ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }
/** Control characters, line separators and changes of the writing direction. */
// oxlint-disable-next-line no-control-regex
const UNSAFE = /[\u0000-\u001f\u007f-\u009f\u2028-\u202e\u2066-\u2069]/g
/** Those that `JSON.stringify` leaves as they are. */
const UNSAFE_IN_JSON = /[\u007f-\u009f\u2028-\u202e\u2066-\u2069]/g

/** Escapes text from the network or a file, so that it cannot control a terminal. */
export function safe(text: string): string {
  return text.replace(UNSAFE, escape)
}

/**
 * Escapes serialized JSON so that it cannot control a terminal. It still parses to the same value.
 */
export function safeJson(json: string): string {
  return json.replace(UNSAFE_IN_JSON, escape)
}

/** Makes a command's `warn` escape what it prints. */
export function safely(warn: (text: string) => void): (text: string) => void {
  return (text) => warn(safe(text))
}

/** Runs a command, and escapes the message of an error that it throws. Line breaks stay. */
export async function withSafeErrors<T>(run: () => Promise<T>): Promise<T> {
  try {
    return await run()
  } catch (error) {
    if (error instanceof Error) error.message = error.message.split('\n').map(safe).join('\n')
    throw error
  }
}

function escape(char: string): string {
  return ESCAPES[char] ?? `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`
}
