use std::collections::{BTreeMap, BTreeSet};

use axum::body::Body as HttpBody;
use axum::http::StatusCode;
use futures::StreamExt;
use tokio::sync::watch;
use tower::ServiceExt;

use super::*;
use crate::access::AccessControl;
use crate::api::resources;
use crate::auth::{Authenticator, Right};
use crate::config::{Flags, NodeConfig};
use crate::connection::Connection;
use crate::health::Lifecycle;
use crate::operation::Permission;
use crate::reload::Reloader;

#[test]
fn ids_and_routes_are_unique_and_well_formed() {
    let specs: Vec<_> = resources::all().specs().collect();
    assert_eq!(specs.iter().map(|spec| spec.id).collect::<BTreeSet<_>>().len(), specs.len());
    assert_eq!(specs.iter().map(|spec| spec.http).collect::<BTreeSet<_>>().len(), specs.len());
    for spec in specs {
        assert!(["GET", "POST", "PUT", "PATCH", "DELETE"].contains(&spec.method()), "{}", spec.http);
        assert!(spec.path().starts_with('/'), "{}", spec.http);
    }
}

#[test]
fn every_operation_has_a_grpc_method_and_every_method_has_an_operation() {
    let mut served = BTreeMap::new();
    for Entry { spec, grpc, .. } in resources::all().0 {
        assert!(!grpc.is_empty() && grpc.len() == spec.grpc.len(), "`{}` needs a handler per gRPC method", spec.id);
        for path in spec.grpc.iter().filter(|path| path.starts_with("/orbit.")) {
            let access = (spec.permission, spec.audit);
            assert_eq!(*served.entry((*path).to_owned()).or_insert(access), access, "operations share {path}");
        }
    }
    let declared: BTreeSet<_> = schema::public_methods().map(|(path, _)| path).collect();
    assert_eq!(served.into_keys().collect::<BTreeSet<_>>(), declared);
}

const WORKER_TOKEN: &str = "a-token-of-all-workers";

const fn spec(http: &'static str, permission: Permission) -> Spec {
    Spec { http, ..Spec::unknown(permission) }
}

/// Builds the HTTP router of a node whose only configured credential is a worker token.
fn secured(registry: Registry<()>) -> Router {
    let flags = Flags::default().with("auth.worker_token", WORKER_TOKEN);
    let security = NodeConfig::load(None, &BTreeMap::new(), &flags).unwrap().security;
    let authenticator = Authenticator::new(&security, None, &mut Reloader::default()).unwrap();
    let control = Arc::new(AccessControl { authenticator, ..AccessControl::default() });
    let (sender, lifecycle) = watch::channel(Lifecycle::Started);
    let gateway =
        Gateway { names: None, control, counters: Arc::default(), lifecycle, request_bytes_max: 1_024, fallback: None };
    registry.into_routers(gateway, move |_| drop(sender.clone())).0
}

async fn send(router: &Router, line: &str, token: Option<&str>) -> Response {
    let (method, uri) = line.split_once(' ').unwrap();
    let request = Request::builder().method(method).uri(uri);
    let request =
        token.iter().fold(request, |request, token| request.header("authorization", format!("Bearer {token}")));
    let request = request.extension(Arc::new(Connection::new(([127, 0, 0, 1], 1).into())));
    router.clone().oneshot(request.body(HttpBody::empty()).unwrap()).await.unwrap()
}

#[tokio::test]
async fn each_method_and_suffix_of_a_path_has_its_own_permission() {
    static SPECS: [Spec; 3] = [
        spec("GET /a/{id}", Permission::Needs(Right::Work)),
        spec("PUT /a/{id}", Permission::Needs(Right::Administer)),
        spec("GET /a/{id}:all", Permission::Needs(Right::Administer)),
    ];
    let mut registry = Registry::new();
    for spec in &SPECS {
        registry.add_http(spec, |(), _| ready(Ok(response::empty())));
    }
    let router = secured(registry);
    let expected =
        [("GET /a/1", 204), ("PUT /a/1", 403), ("GET /a/1:all", 403), ("GET /a/1%3Aall", 403), ("POST /a/1", 405)];
    for (line, status) in expected {
        assert_eq!(send(&router, line, Some(WORKER_TOKEN)).await.status(), status, "{line}");
        assert_eq!(send(&router, line, None).await.status(), 401, "{line}");
    }
}

#[tokio::test]
async fn public_wildcard_route_can_stream_its_response() {
    static ASSETS: Spec = spec("GET /assets/{*file}", Permission::Public);
    let mut registry = Registry::new();
    registry.add_http(&ASSETS, |(), call: Call| {
        let endless = futures::stream::iter([Ok::<_, Error>(call.path("file").to_owned())]);
        let body = HttpBody::from_stream(endless.chain(futures::stream::pending()));
        ready(Ok(response::raw(StatusCode::OK, "text/plain", body)))
    });
    let response = send(&secured(registry), "GET /assets/css/main.css", None).await;
    assert_eq!(response.into_body().into_data_stream().next().await.unwrap().unwrap(), "css/main.css");
}
