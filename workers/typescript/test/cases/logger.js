// A logger of the application.
export const format = (message) => `${new Date().toISOString()} ${Math.random()} ${message}`;
