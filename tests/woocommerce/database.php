<?php
/** The plugin's SQL statements, in memory. Each is recognised by its beginning. */

final class Database {
	public string $prefix     = 'wp_';
	public string $postmeta   = 'wp_postmeta';
	public string $last_error = '';
	public int $insert_id     = 0;
	/** The writes by number, or null without the table. */
	public ?array $log = null;
	/** Units that another request sells just before the next write. */
	public int $racing_sale = 0;

	public function prepare( mixed ...$statement ) { return $statement; }

	public function __call( string $method, array $arguments ) {
		$values = (array) $arguments[0];
		$sql    = array_shift( $values );
		$is     = fn ( string $start ) => str_starts_with( $sql, $start );
		return match ( true ) {
			$is( 'CREATE' )             => $this->log ??= array(),
			$is( 'DROP' )               => $this->log = null,
			$is( 'SELECT meta_id' )     => (object) array( 'meta_id' => 1, 'meta_value' => (string) wc_get_product( $values[0] )->stock ),
			$is( 'UPDATE wp_postmeta' ) => $this->swap( ...$values ),
			null === $this->log         => false,
			$is( 'INSERT IGNORE' )      => $this->insert( ...$values ),
			$is( 'UPDATE' )             => [ $this->log[ $values[2] ]->old_units, $this->log[ $values[2] ]->new_units ] = $values,
			$is( 'SELECT MAX(at_ms)' )  => max( array( null, ...array_column( array_filter( $this->log, fn ( $row ) => $row->number <= $values[0] ), 'at_ms' ) ) ),
			$is( 'SELECT MAX(number)' ) => $this->insert_id,
			$is( 'SELECT new_units' )   => array_column( $this->log, 'new_units', 'token' )[ $values[0] ] ?? null,
			$is( 'SELECT *' )           => array_slice( array_filter( $this->log, fn ( $row ) => $row->number > $values[1] && isset( $row->new_units ) ), 0, $values[2] ),
			$is( 'DELETE' )             => $this->log = array_filter( $this->log, fn ( $row ) => ( str_contains( $sql, 'at_ms' ) ? $row->at_ms : $row->number ) > $values[0] ),
		};
	}

	private function swap( string $new, int $id, string $old ): int {
		$product           = wc_get_product( $id );
		$product->stock   -= $this->racing_sale;
		$this->racing_sale = 0;
		if ( (string) $product->stock !== $old ) {
			return 0;
		}
		$product->stock = (int) $new;
		return 1;
	}

	private function insert( string $token, int $listing, string $origin, int $at_ms ): int {
		if ( in_array( $token, array_column( $this->log, 'token' ), true ) ) {
			return 0;
		}
		$number               = ++$this->insert_id;
		$this->log[ $number ] = (object) compact( 'number', 'token', 'listing', 'origin', 'at_ms' );
		return 1;
	}
}
