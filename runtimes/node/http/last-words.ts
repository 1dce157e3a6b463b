// Replies that a listener writes by itself, without a request to answer.

/** A final response, sent just before the connection is closed. */
export const lastWords = (status: string, body: string): string =>
  `HTTP/1.1 ${status}\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
