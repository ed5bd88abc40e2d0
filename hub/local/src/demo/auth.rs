//! Decides which requests the launcher answers.
//!
//! Any website can make a browser send requests to a loopback port, and any local user can connect to one. The token
//! keeps both out of the API. The checks of `Host` and `Origin` also stop DNS rebinding, and pages on other local ports.

use std::sync::Arc;

use axum::{
    extract::{Request, State},
    http::{
        HeaderMap, HeaderValue, StatusCode,
        header::{AUTHORIZATION, CACHE_CONTROL, HOST, ORIGIN, X_CONTENT_TYPE_OPTIONS},
    },
    middleware::Next,
    response::{IntoResponse, Response},
};
use loop_net::{callers::Fingerprint, secret::Secret};

/// What a request is compared with.
pub struct Auth {
    /// The second name gives the desk's team a cookie jar of its own; see `hub/web/demo/enter.js`.
    hosts: [String; 2],
    token: Fingerprint,
}

impl Auth {
    pub fn new(port: u16, token: &Secret) -> Self {
        let hosts = ["127.0.0.1", "localhost"].map(|name| format!("{name}:{port}"));
        Self { hosts, token: Fingerprint::of(token) }
    }

    fn check(&self, path: &str, headers: &HeaderMap) -> Result<(), (StatusCode, &'static str)> {
        let Some(host) = self.hosts.iter().find(|own| headers.get(HOST).is_some_and(|host| host == *own))
        else {
            return Err((StatusCode::FORBIDDEN, "Open the address that `make run` printed."));
        };

        let own_origin = format!("http://{host}");
        if headers.get(ORIGIN).is_some_and(|origin| *origin != own_origin) {
            return Err((StatusCode::FORBIDDEN, "Only the demonstration's own page may send requests here."));
        }

        let shown = headers.get(AUTHORIZATION).and_then(|value| value.as_bytes().strip_prefix(b"Bearer "));
        let has_token = shown.is_some_and(|shown| self.token.matches(shown));
        if path.starts_with("/api/") && !has_token {
            return Err((StatusCode::UNAUTHORIZED, "Open the whole address that `make run` printed last."));
        }
        Ok(())
    }
}

/// Applies the checks to a request, and keeps its response out of caches.
pub async fn guard(State(auth): State<Arc<Auth>>, request: Request, next: Next) -> Response {
    let verdict = auth.check(request.uri().path(), request.headers());
    let mut response = match verdict {
        Ok(()) => next.run(request).await,
        Err(refusal) => refusal.into_response(),
    };
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_api_needs_the_own_host_the_own_origin_and_the_token() {
        let auth = Auth::new(8088, &"right".to_owned().into());
        let cases = [
            ("/", "127.0.0.1:8088", "", "", 200),
            ("/", "rebound.example:8088", "", "", 403),
            ("/", "", "", "", 403),
            ("/api/stop", "127.0.0.1:8088", "http://127.0.0.1:8088", "Bearer right", 200),
            ("/api/stop", "localhost:8088", "http://localhost:8088", "Bearer right", 200),
            ("/api/stop", "127.0.0.1:8088", "http://127.0.0.1:8080", "Bearer right", 403),
            ("/api/stop", "127.0.0.1:8088", "null", "Bearer right", 403),
            ("/api/stop", "127.0.0.1:8088", "", "Bearer wrong", 401),
            ("/api/state", "127.0.0.1:8088", "", "", 401),
        ];
        for (path, host, origin, token, expected) in cases {
            let headers: HeaderMap = [(HOST, host), (ORIGIN, origin), (AUTHORIZATION, token)]
                .into_iter()
                .filter(|(_, value)| !value.is_empty())
                .map(|(name, value)| (name, HeaderValue::from_static(value)))
                .collect();
            let status = auth.check(path, &headers).map_or_else(|(status, _)| status.as_u16(), |()| 200);
            assert_eq!(status, expected, "{path} {headers:?}");
        }
    }
}
