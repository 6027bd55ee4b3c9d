/**
 * Receives a client's log lines. Any logger with these four methods works: `console`, pino,
 * winston.
 *
 * @category Consumer
 */
export interface Logger {
  debug(text: string): void
  info(text: string): void
  warn(text: string): void
  error(text: string): void
}

/** The default: logs nothing. */
export const silentLogger: Logger = {
  debug: () => {},
  info: () => {},
  warn: () => {},
  error: () => {},
}
