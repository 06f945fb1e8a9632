/** The user who makes a request, by token or certificate. The counterpart of etcd's AuthInfo. */
export interface AuthInfo {
  readonly username: string;
  /**
   * The auth store revision that this identity is valid for: the current one for a simple token or
   * a certificate, the one at login for a JWT. 0 for an anonymous request.
   */
  readonly revision: number;
}

export const NOBODY: AuthInfo = { username: "", revision: 0 };

/** The user and the role that may do everything. */
export const ROOT = "root";
