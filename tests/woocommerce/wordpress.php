<?php
/** The parts of WordPress that the plugin uses, in memory. No request leaves the process. */

const ABSPATH           = '/';
const MINUTE_IN_SECONDS = 60;
const MONTH_IN_SECONDS  = 30 * 86400;
const MB_IN_BYTES       = 1 << 20;

/** The state of one test. */
final class Site {
	public array $options    = array( 'home' => 'https://shop.example' );
	public array $transients = array();
	public array $hooks      = array();
	public array $fired      = array();
	public array $orders     = array();
	public array $products   = array();
	public array $notices    = array();
	public array $requests   = array();
	public string $agent     = 'Firefox';
	public string $session   = 'cookie';
	public bool $page_sent   = false;
	/** Seconds that have passed for transients. */
	public int $clock = 0;
	/** Maps a request to a status and a body, or to null if the connection fails. */
	public Closure $node;
}

final class WP_Error {
	public function __construct( private int|string $code, private string $message ) {}
	public function get_error_code() { return $this->code; }
	public function get_error_message() { return $this->message; }
}

final class WP_REST_Request {
	public function __construct( string $method, private string $route = '', private array $params = array() ) {}
	public function get_param( string $name ) { return $this->params[ $name ] ?? null; }
	public function get_route() { return $this->route; }
	public function set_param( string $name, mixed $value ) {}
}

final class WP_REST_Response {
	public function __construct( private array $data, private int $status = 200 ) {}
	public function get_data() { return $this->data; }
	public function is_error() { return $this->status >= 400; }
}

function site(): Site { return $GLOBALS['site']; }

function add_filter( string $hook, callable $callback, int $priority = 10, int $arguments = 1 ) {
	site()->hooks[ $hook ][] = array( $callback, $arguments );
}
function remove_filter( string $hook, callable $callback ) {
	site()->hooks[ $hook ] = array_filter( site()->hooks[ $hook ], fn ( $entry ) => $entry[0] !== $callback );
}
function apply_filters( string $hook, mixed $value, mixed ...$more ) {
	site()->fired[ $hook ] = 1;
	foreach ( site()->hooks[ $hook ] ?? array() as [ $callback, $count ] ) {
		$value = $callback( $value, ...array_slice( $more, 0, $count - 1 ) );
	}
	return $value;
}
function do_action( string $hook, mixed ...$arguments ) {
	site()->fired[ $hook ] = 1;
	foreach ( site()->hooks[ $hook ] ?? array() as [ $callback, $count ] ) {
		$GLOBALS['wp_current_filter'][] = $hook;
		try {
			$callback( ...array_slice( $arguments, 0, $count ) );
		} finally {
			array_pop( $GLOBALS['wp_current_filter'] );
		}
	}
}
function add_action( ...$arguments ) { add_filter( ...$arguments ); }
function remove_action( ...$arguments ) { remove_filter( ...$arguments ); }
function did_action( string $hook ) { return site()->fired[ $hook ] ?? 0; }
function doing_action( string $hook ) { return in_array( $hook, $GLOBALS['wp_current_filter'], true ); }
function did_filter( string $hook ) { return did_action( $hook ); }
function register_deactivation_hook( string $file, callable $callback ) { add_action( 'deactivate', $callback ); }

function get_option( string $name, mixed $fallback = false ) { return site()->options[ $name ] ?? $fallback; }
/** The database returns numbers as strings. */
function update_option( string $name, mixed $value ) { site()->options[ $name ] = is_array( $value ) ? $value : (string) $value; }
function delete_option( string $name ) { unset( site()->options[ $name ] ); }
function set_transient( string $name, mixed $value, int $seconds ) { site()->transients[ $name ] = array( (string) $value, site()->clock + $seconds ); }
function get_transient( string $name ) { return ( site()->transients[ $name ][1] ?? 0 ) > site()->clock ? site()->transients[ $name ][0] : false; }
function delete_transient( string $name ) { unset( site()->transients[ $name ] ); }

function wp_remote_post( string $url, array $options ) {
	$json    = json_decode( $options['body'], true );
	$type    = $options['headers']['x-wc-webhook-topic'] ?? $json['type'];
	$request = compact( 'url', 'json', 'type' ) + $options + array( 'page_sent' => site()->page_sent );

	site()->requests[] = $request;
	return ( site()->node )( $request ) ?? new WP_Error( 'http_request_failed', 'Connection refused' );
}
function wp_remote_retrieve_response_code( array $response ) { return $response[0]; }
function wp_remote_retrieve_body( array $response ) { return $response[1]; }
function fastcgi_finish_request() { site()->page_sent = true; }

/** A buyer's refusal needs WooCommerce's translations. All other texts are the plugin's own. */
function __( string $text, string $domain ) { return ( str_starts_with( $text, 'Sorry,' ) ? 'woocommerce' : 'stockraft' ) === $domain ? $text : throw new Error( 'wrong text domain' ); }
function esc_html( string $text ) { return htmlspecialchars( $text ); }
function esc_html__( string $text ) { return esc_html( $text ); }
function esc_html_e( string $text ) { echo esc_html( $text ); }
function wp_json_encode( mixed $value ) { return json_encode( $value ); }
function wp_unslash( string $text ) { return stripslashes( $text ); }
function sanitize_text_field( string $text ) { return trim( $text ); }
function is_wp_error( mixed $value ) { return $value instanceof WP_Error; }
function wp_parse_url( string $url, int $part ) { return parse_url( $url, $part ); }
function esc_url( string $url ) { return $url; }
function admin_url( string $path ) { return "/wp-admin/$path"; }
function current_user_can() { return true; }
function get_current_screen() { return (object) array( 'id' => 'edit-product' ); }
function is_admin() { return false; }
function wp_get_session_token() { return site()->session; }
function wp_doing_cron() { return false; }
function wp_cache_delete() {}
function is_multisite() { return false; }
function get_post_type( int $id ) { return isset( site()->products[ $id ] ) ? 'product' : 'page'; }
function get_post_status( int $id ) { return site()->products[ $id ]->status ?? false; }
function wp_admin_notice( string $html ) { echo $html; }
function submit_button( string $label ) { echo $label; }
function wp_nonce_field( string $action ) { echo "nonce of $action"; }
function check_admin_referer( string $action ) { return "nonce of $action" === $_POST['_wpnonce'] || throw new DomainException( 'wrong nonce' ); }
