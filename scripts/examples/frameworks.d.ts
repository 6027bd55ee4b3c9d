// The parts of frameworks that the client's guides use. The frameworks themselves are not installed.

declare module '@nestjs/common' {
  export function Controller(): ClassDecorator
}

declare module '@nestjs/core' {
  export const NestFactory: {
    createMicroservice(
      module: unknown,
      options: { strategy: unknown },
    ): Promise<{ enableShutdownHooks(): void; listen(): Promise<void> }>
  }
}

declare module '@nestjs/microservices' {
  import type { Observable } from 'rxjs'

  export function EventPattern(pattern: string): MethodDecorator
  export interface CustomTransportStrategy {
    listen(callback: () => void): void
    close(): unknown
  }
  export abstract class Server {
    protected readonly messageHandlers: Map<
      string,
      (data: unknown, context: unknown) => Promise<unknown>
    >
    protected readonly logger: { warn(text: string): void }
    transformToObservable(value: unknown): Observable
  }
}

declare module 'rxjs' {
  export interface Observable {
    subscribe(): void
  }
  export function lastValueFrom(
    from: Observable,
    options: { defaultValue: unknown },
  ): Promise<unknown>
}

declare module 'pg' {
  export class Pool {
    constructor(options: { connectionString?: string | undefined; max?: number })
    on(event: 'error', listener: (error: Error) => void): this
    query(text: string, values?: unknown[]): Promise<unknown>
  }
  export interface PoolClient {
    query(text: string, values?: unknown[]): Promise<unknown>
  }
}

declare module '@opentelemetry/api' {
  export interface TracerProvider {
    getTracer(name: string): unknown
  }
}

/** A browser's type that the client of Stream names. */
interface ProgressEvent {
  readonly loaded: number
}
