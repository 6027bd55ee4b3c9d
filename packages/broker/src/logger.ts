/** Logs a line for operators. */
export type Note = (level: 'info' | 'warn' | 'error', text: string) => void
